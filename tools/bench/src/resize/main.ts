import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PERMIT_NAME } from '@circlet/checkpoint/internal';
import { installNullGpu, nullGpuEnvironment } from '@circlet/null-gpu';
import { readFlags, runBench } from '../command-line.ts';
import { writeRecordIo } from '../large-run/made-up-faces.ts';
import { TimedRun } from './timed-run.ts';

const USAGE = `Trains a tiny backbone with a large sharded head on two workers. It saves a checkpoint, a third worker joins, rank 0 leaves,
and the run is stopped and resumed on three workers. It prints the time and the peak memory of each, beside one plain write of the head
and one pass of SHA-256 over it.

  npx nx run bench:resize

  --classes=N            the number of classes, with 512 dimensions and momentum (default 300000)
  --peer-python=PYTHON   also time PyTorch's distributed checkpoint of the same head, with this Python
  --null-gpu             train face-r100 on null GPUs instead, whose pauses include compiling
  --no-xla               train without XLA, which takes most of the time to compile
  --help                 this text`;

const TINY_RECIPE = `name: many
model: { backbone: iresnet, depth: 10, width: 0.0625, inputShape: [16, 16, 3], embeddingDimension: 512 }
losses: [{ kind: class-circle, gamma: 256, margin: 0.25 }]
head: { sampleRate: 0.01 }
data: { unseenEvery: 0 }
batch: { global: 24 }
optimizer: { kind: sgd, learningRate: 0.01, momentum: 0.9 }
checkpoints: { everySteps: 200 }
epochs: 100
precision: fp32
`;
const BYTES_PER_CLASS = 512 * 2 * Float32Array.BYTES_PER_ELEMENT;
const PEER = join(import.meta.dirname, '../../peers/torch_dcp.py');

interface Options {
  readonly classes: number;
  readonly python: string | undefined;
  readonly hasGpus: boolean;
  readonly hasXla: boolean;
}

function parseOptions(args: readonly string[]): Options | null {
  const flags = readFlags(args, { texts: ['classes', 'peer-python'], switches: ['null-gpu', 'no-xla'], usage: USAGE });
  if (flags === null) return null;
  const classes = flags.count('classes', 300_000);
  flags.mustBeRight();
  return {
    classes,
    python: flags.text('peer-python'),
    hasGpus: flags.isSet('null-gpu'),
    hasXla: !flags.isSet('no-xla'),
  };
}

/** Returns the seconds that it takes to write and flush this many bytes. */
async function timePlainWrite(path: string, bytes: number): Promise<number> {
  const [block, beginMs] = [randomBytes(2 ** 24), performance.now()];
  await using file = await open(path, 'wx');
  for (let written = 0; written < bytes; written += block.length) await file.write(block);
  await file.sync();
  const seconds = (performance.now() - beginMs) / 1000;
  rmSync(path);
  return seconds;
}

/** Returns the seconds that one thread takes to compute the SHA-256 of this many bytes in memory. */
function timeSha256(bytes: number): number {
  const block = randomBytes(2 ** 20);
  const hash = createHash('sha256');
  const beginMs = performance.now();
  for (let hashed = 0; hashed < bytes; hashed += block.length) hash.update(block);
  hash.digest();
  return (performance.now() - beginMs) / 1000;
}

/** Returns when a resumed run began to restore, in seconds since 1970. Rank 0 first claims the run's folder. */
function restoreBeganAt(runDirectory: string): number {
  const permit = readdirSync(runDirectory).find((name) => PERMIT_NAME.test(name));
  if (permit === undefined) throw new Error(`no worker has claimed ${runDirectory}`);
  return statSync(join(runDirectory, permit)).mtimeMs / 1000;
}

/** Runs the peer on this many ranks, and returns its times and the seconds that its processes have lived. */
function runPeer(python: string, numRanks: number, args: readonly string[]): Record<string, number> {
  const beginMs = performance.now();
  const launch = [
    '-m',
    'torch.distributed.run',
    '--standalone',
    '--local-addr=127.0.0.1',
    `--nproc-per-node=${numRanks}`,
  ];
  const printed = execFileSync(python, [...launch, PEER, ...args], { encoding: 'utf8', stdio: 'pipe' });
  return { ...(JSON.parse(printed) as Record<string, number>), processes: (performance.now() - beginMs) / 1000 };
}

await runBench(parseOptions, USAGE, async ({ classes, python, hasGpus, hasXla }) => {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-bench-resize-'));
  using _folder = { [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }) };
  const [data, tinyRecipe, first] = [join(folder, 'faces'), join(folder, 'tiny.yaml'), join(folder, 'first')];
  mkdirSync(data);
  await writeRecordIo(data, classes, 1);
  writeFileSync(tinyRecipe, TINY_RECIPE);
  if (hasGpus)
    Object.assign(process.env, nullGpuEnvironment(installNullGpu(), { gpus: 3, host: process.pid, logFolder: folder }));

  const plain = await timePlainWrite(join(folder, 'plain'), classes * BYTES_PER_CLASS);
  console.log(
    `The head has ${((classes * BYTES_PER_CLASS) / 1e9).toFixed(1)} GB, and a plain write takes ${plain.toFixed(1)} s.`,
  );
  const print = (what: string, seconds = NaN, run?: TimedRun): void => {
    const memory = run === undefined ? '' : `  ${(run.takePeakBytes() / 1e9).toFixed(1)} GB in the largest worker`;
    console.log(
      `${what.padEnd(56)}${seconds.toFixed(1).padStart(6)} s${(seconds / plain).toFixed(2).padStart(7)} writes${memory}`,
    );
  };
  const hashing = timeSha256(classes * BYTES_PER_CLASS);
  print('One pass of SHA-256 takes', hashing);
  let stopping: number;
  let restoring: number;
  {
    const model = hasGpus
      ? ['--recipe=face-r100', '--batch-size=128', '--set=checkpoints.everySteps=10']
      : [`--recipe=${tinyRecipe}`];
    const settings = [
      'head.sharded=true',
      'checkpoints.everyMinutes=0',
      'checkpoints.keep=1',
      ...(hasXla ? [] : ['xla=false']),
    ];
    const flags = [...model, ...settings.map((setting) => `--set=${setting}`), `--data=${data}`, `--run-dir=${first}`];
    using run = new TimedRun(2, flags, hasGpus);
    print('The first step ends after', await run.start(), run);
    print('A checkpoint stalls training for', await run.pauseUntil('checkpoint saved'), run);
    await run.addWorker();
    print('A join pauses for', await run.pauseUntil('generation committed'), run);
    const leaving = run.dismissFirstWorker();
    print('A leave of rank 0 pauses for', await run.pauseUntil('generation committed'), run);
    print('Rank 0 has exited after', await leaving);
    const { checkpoint, exit } = await run.stop();
    stopping = checkpoint;
    print('A stop has saved its checkpoint after', stopping);
    print('It has read it back, written the model and ended after', exit);
  }
  {
    const second = join(folder, 'second');
    using run = new TimedRun(3, [`--resume=${first}`, `--run-dir=${second}`], hasGpus);
    print('Three workers resume, and end a step after', await run.start(), run);
    const restoreBegan = restoreBeganAt(second);
    print('Of that, connecting and checking the images take', restoreBegan - run.timeOf('generation formed'));
    restoring = run.timeOf('training started') - restoreBegan;
    print('Of that, restoring takes', restoring);
  }
  if (python === undefined) return;
  const { asyncStall, save } = runPeer(python, 2, ['save', join(folder, 'peer'), String(classes)]);
  const { load, processes } = runPeer(python, 3, ['load', join(folder, 'peer'), String(classes)]);
  print('PyTorch: a checkpoint stalls training for', asyncStall);
  print('PyTorch: a join, as a save and new processes', Number(save) + Number(processes));
  print('PyTorch: a checkpoint without training takes', save);
  print('PyTorch: restoring takes', load);
  const ratio = (seconds: number, peer = NaN): string => (seconds / (peer + hashing)).toFixed(2);
  console.log(
    `A stop takes ${ratio(stopping, save)} times, and a restore ${ratio(restoring, load)} times, PyTorch's time plus one pass of SHA-256.`,
  );
});
