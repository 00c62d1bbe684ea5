import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { COORDINATOR, kill } from '../run-circlet.ts';

const PEER = join(import.meta.dirname, '../../peers/torch_ddp.py');

/** The history of one run. Steps count from 1. */
export interface Curves {
  /** The loss of each step. */
  readonly losses: number[];
  readonly recalls: { readonly step: number; readonly recallAt1: number }[];
  /** The steps from which another number of workers trained. */
  readonly resizes: { readonly step: number; readonly workers: number }[];
}

/** The keys of Circlet's JSON log and of the peer's that the curves need. */
interface LogLine {
  readonly event?: string;
  readonly step: number;
  readonly loss?: number;
  readonly recallAt1?: number;
  readonly what?: string;
  readonly scores: { readonly recallAt1: number };
  readonly pid: number;
  readonly workers: number;
}

export interface CircletRun {
  readonly recipeFile: string;
  readonly folder: string;
  readonly workers: number;
  readonly seed: number;
  /** The last worker gets SIGKILL after this step, and the coordinator starts a replacement. */
  readonly killAfter?: number;
  /** The replacement joins once the others have trained this long without it. */
  readonly awaySeconds?: number;
}

/** Trains with `circlet launch`, with one thread for each worker. */
export async function trainCirclet({
  recipeFile,
  folder,
  workers,
  seed,
  killAfter,
  awaySeconds = 0,
}: CircletRun): Promise<Curves> {
  const curves: Curves = { losses: [], recalls: [], resizes: [] };
  const pids: number[] = [];
  const args = [
    'launch',
    `--recipe=${recipeFile}`,
    `--run-dir=${folder}`,
    `--workers=${workers}`,
    `--seed=${seed}`,
    `--min-dwell=${awaySeconds}`,
    ...'--device=cpu --threads=1 --skip-embeddings --heartbeat-timeout=600 --hang-timeout=1800 --log-format=json'.split(
      ' ',
    ),
  ];
  await readLog(process.execPath, [COORDINATOR, ...args], `${folder}.log`, (line) => {
    const { event, step } = line;
    if (event === 'worker joined') pids.push(line.pid);
    if (event === 'generation committed')
      curves.resizes.push({ step: curves.losses.length + 1, workers: line.workers });
    // The log counts the steps from 0, and an evaluation has the number of steps before it.
    if (event === 'step') curves.losses[step] = line.loss ?? NaN;
    if (event === 'step' && step + 1 === killAfter) kill(pids[workers - 1] as number, 'SIGKILL');
    const isNewScore = event === 'evaluation' && line.what === 'unseen' && curves.recalls.at(-1)?.step !== step;
    if (isNewScore) curves.recalls.push({ step, recallAt1: line.scores.recallAt1 });
  });
  return curves;
}

/** Trains with PyTorch's DistributedDataParallel. `images` is the folder that `writeImages` has filled. */
export async function trainDdp(python: string, recipeJson: string, images: string): Promise<Curves> {
  const curves: Curves = { losses: [], recalls: [], resizes: [] };
  await readLog(python, ['-B', PEER, recipeJson, images], `${recipeJson}.log`, ({ step, loss, recallAt1 }) => {
    if (loss !== undefined) curves.losses.push(loss);
    if (recallAt1 !== undefined) curves.recalls.push({ step, recallAt1 });
  });
  return curves;
}

/** Runs a program that prints JSON lines to its end, and keeps a copy of them in `logFile`. */
async function readLog(
  command: string,
  args: readonly string[],
  logFile: string,
  onLine: (line: LogLine) => void,
): Promise<void> {
  const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  child.stdout.pipe(createWriteStream(logFile));
  createInterface({ input: child.stdout }).on('line', (text) => onLine(JSON.parse(text) as LogLine));
  const [code] = (await once(child, 'close')) as [number | null];
  if (code !== 0) throw new Error(`${command} ended with code ${code}. Its output is in ${logFile}.`);
}
