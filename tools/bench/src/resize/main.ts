import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { installNullGpu, nullGpuEnvironment } from '@circlet/null-gpu';
import { readFlags, runBench } from '../command-line.ts';
import { writeRecordIo } from '../large-run/made-up-faces.ts';
import { TimedRun } from './timed-run.ts';

const USAGE = `Trains a tiny backbone with a large sharded head on two workers. It saves a checkpoint, a third worker joins, rank 0 leaves,
and the run is stopped and resumed on three workers. It prints the time and the peak memory of each, beside one plain write of the head.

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
      `${what.padEnd(46)}${seconds.toFixed(1).padStart(6)} s${(seconds / plain).toFixed(2).padStart(7)} writes${memory}`,
    );
  };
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
    print('A stop has saved its checkpoint after', checkpoint);
    print('It has written the model and ended after', exit);
  }
  {
    using run = new TimedRun(3, [`--resume=${first}`, `--run-dir=${join(folder, 'second')}`], hasGpus);
    print('Three workers resume, and end a step after', await run.start(), run);
    print('Of that, restoring takes', run.secondsBetween('generation formed', 'training started'));
  }
  if (python === undefined) return;
  const { asyncStall, save } = runPeer(python, 2, ['save', join(folder, 'peer'), String(classes)]);
  const { load, processes } = runPeer(python, 3, ['load', join(folder, 'peer'), String(classes)]);
  print('PyTorch: a checkpoint stalls training for', asyncStall);
  print('PyTorch: a join, as a save and new processes', Number(save) + Number(processes));
  print('PyTorch: a checkpoint without training takes', save);
  print('PyTorch: restoring takes', load);
});
