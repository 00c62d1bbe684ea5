import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import sharp from 'sharp';
import { type LineProcess, startLineProcess } from '../line-process.ts';
import { LINK_NAME, type LinkedHosts, startLinkedHosts } from '../links/linked-hosts.ts';
import { COORDINATOR } from '../run-circlet.ts';

const [NUM_NODES, PER_NODE, IMAGES] = [4, 4, 8];
const DIMENSION = 64;
/** The traffic is measured between these steps. One worker repeats the steps before the first. */
const [FIRST_STEP, LAST_STEP] = [3, 8];
/** The workers share the cores of one machine, so they may be silent for long. */
const FLAGS = [
  '--threads=1',
  '--skip-embeddings',
  '--heartbeat-timeout=1800',
  '--hang-timeout=1800',
  '--log-format=json',
];

export interface RunReport {
  readonly workers: number;
  /** The bytes that each node sent in a step, with TCP's headers and the coordinator's messages. */
  readonly stepBytes: readonly number[];
  /** The bytes that each node sent for the last checkpoint and the model, and those of the class weights alone. */
  readonly savingBytes: readonly number[];
  readonly headBytes: number;
  /** The losses of the first steps, and those of one worker that holds the whole head. */
  readonly losses: readonly number[];
  readonly lossesAlone: readonly number[];
}

/** Trains a small network with a sharded head by `circlet launch` on four simulated nodes, and reads their links' counters. */
export async function runOnNodes(numClasses: number): Promise<RunReport> {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-scale-'));
  try {
    const recipe = join(folder, 'recipe.yaml');
    writeFileSync(recipe, recipeOf(await writeImages(folder, numClasses)));
    const launch = (name: string): string[] => [
      COORDINATOR,
      'launch',
      `--recipe=${recipe}`,
      `--run-dir=${join(folder, name)}`,
      ...FLAGS,
    ];
    const measured = await trainOnNodes(launch('nodes'));
    const alone = [...launch('alone'), '--workers=1', '--set=head.sharded=false'];
    const single = startLineProcess('the run of one worker', process.execPath, [...alone, `--steps=${FIRST_STEP}`]);
    const lossesAlone: number[] = [];
    await untilStep(single, FIRST_STEP, lossesAlone);
    await single[Symbol.asyncDispose]();
    return { ...measured, headBytes: 4 * numClasses * DIMENSION, lossesAlone };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Trains on simulated nodes, and measures the bytes that each of them sends in a step. */
async function trainOnNodes(launch: readonly string[]): Promise<Omit<RunReport, 'headBytes' | 'lossesAlone'>> {
  await using nodes = await startLinkedHosts(NUM_NODES);
  const workers = NUM_NODES * PER_NODE;
  const flags = [`--nodes=${NUM_NODES}`, `--workers=${workers}`, `--rendezvous=${nodes.addresses[0]}`];
  const environment = { CIRCLET_SECRET: randomBytes(32).toString('hex') };
  const tasks = nodes.addresses.map((_, node) => {
    const [command, ...args] = nodes.on(node, process.execPath, [...launch, ...flags, `--node-rank=${node}`]);
    return startLineProcess(`node ${node}`, command, args, environment);
  });
  const leader = tasks[0] as LineProcess;
  try {
    const losses: number[] = [];
    await untilStep(leader, FIRST_STEP, losses);
    const first = sentBytes(nodes);
    await untilStep(leader, LAST_STEP, []);
    const last = sentBytes(nodes);
    while ((await leader.next())['event'] !== 'report');
    await Promise.all(tasks.map((task) => task[Symbol.asyncDispose]()));
    return {
      workers,
      stepBytes: last.map((bytes, node) => (bytes - (first[node] as number)) / (LAST_STEP - FIRST_STEP)),
      savingBytes: sentBytes(nodes).map((bytes, node) => bytes - (last[node] as number)),
      losses,
    };
  } finally {
    tasks.forEach((task) => task.kill());
  }
}

/** Reads a run's log until it has made this many steps, and appends their losses. */
async function untilStep(run: LineProcess, numSteps: number, losses: number[]): Promise<void> {
  for (;;) {
    const { event, step, loss } = await run.next();
    if (event !== 'step') continue;
    losses.push(Number(loss));
    if (Number(step) + 1 >= numSteps) return;
  }
}

function sentBytes(nodes: LinkedHosts): number[] {
  return nodes.addresses.map((_, node) => {
    const [command, ...args] = nodes.on(node, 'ip', ['-json', '-statistics', 'link', 'show', LINK_NAME]);
    const [link] = JSON.parse(execFileSync(command, args, { encoding: 'utf8' })) as [
      { stats64: { tx: { bytes: number } } },
    ];
    return link.stats64.tx.bytes;
  });
}

/** Writes a RecordIO file with one tiny image for each class, and returns its path. */
async function writeImages(folder: string, numClasses: number): Promise<string> {
  const pictures = await Promise.all(
    Array.from({ length: 251 }, (_, picture) => {
      const pixels = Uint8Array.from({ length: 256 }, (_unused, index) => 128 + 127 * Math.sin(index * (1 + picture)));
      return sharp(pixels, { raw: { width: 16, height: 16, channels: 1 } })
        .jpeg()
        .toBuffer();
    }),
  );
  const records = Array.from({ length: numClasses }, (_, label) => {
    const picture = pictures[label % pictures.length] as Buffer;
    const record = Buffer.alloc(32 + 4 * Math.ceil(picture.length / 4));
    record.writeUInt32LE(0xced7230a, 0);
    record.writeUInt32LE(24 + picture.length, 4);
    record.writeFloatLE(label, 12);
    record.writeBigUInt64LE(BigInt(label + 1), 16);
    picture.copy(record, 32);
    return record;
  });
  const path = join(folder, 'train.rec');
  writeFileSync(path, Buffer.concat(records));
  return path;
}

function recipeOf(data: string): string {
  return `name: scale
model: { backbone: iresnet, depth: 10, width: 0.125, inputShape: [16, 16, 1], embeddingDimension: ${DIMENSION} }
losses: [{ kind: class-circle, gamma: 64, margin: 0.25 }]
head: { sharded: true }
data: { source: ${JSON.stringify(data)}, unseenEvery: 0 }
batch: { global: ${NUM_NODES * PER_NODE * IMAGES}, shardSize: ${IMAGES} }
optimizer: { kind: sgd, learningRate: 0.01, momentum: 0.9 }
schedule: { kind: constant }
precision: fp32
epochs: 1
maxSteps: ${LAST_STEP + 3}
`;
}
