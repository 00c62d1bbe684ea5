import { mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { initialClassWeights } from '@circlet/loss';
import { mostMegabytes, assertSameLoss, slowest } from '../rank-steps.ts';
import { columns, geometricMean, type Pair, row, summarise, type Summary } from '../report.ts';
import { WARM_UP_STEPS } from '../step/training-step.ts';
import { type HeadConfiguration, MAX_PEER_CLASSES, nameOf } from './configuration.ts';
import { type HeadTask, SEED } from './head-step.ts';
import type { HeadOptions } from './options.ts';
import { type HeadRankStep, startOurs, startPeer } from './teams.ts';

/** The result of one configuration beside PyTorch, with the time of the slowest rank and the memory of the largest. */
export interface HeadRow extends HeadConfiguration, Summary {
  /** The peak resident memory of a worker. */
  readonly peakMegabytes: number;
  /** The part of that peak that was allocated after TensorFlow had started. */
  readonly headMegabytes: number;
  readonly peerPeakMegabytes: number | null;
  readonly peerHeadMegabytes: number | null;
  /** Circlet's loss at every step. */
  readonly losses: readonly number[];
}

/** The results that `--json` prints. */
export interface HeadReport extends Pick<HeadOptions, 'batch' | 'dimension' | 'sampleRate' | 'threads'> {
  /** PyTorch's time divided by Circlet's for each configuration. Above 1, Circlet is faster. */
  readonly ratios: Readonly<Record<string, number>>;
  readonly geomean: number | null;
  readonly rows: readonly HeadRow[];
  readonly versions: { readonly node: string; readonly ours: string; readonly peer: string | null };
}

/** Float32 sums in a different order may differ by this fraction after a few steps. */
const TOLERANCE = 1e-3;

/** This many rows are drawn and written at a time. */
const BLOCK = 4096;

/** Times all configurations and prints them as they come. */
export async function timeHeads(options: HeadOptions): Promise<HeadReport> {
  const { batch, dimension, sampleRate, threads } = options;
  const rows: HeadRow[] = [];
  /** The losses of a dense head for each number of classes. They are PyTorch's if it runs. */
  const whole = new Map<number, readonly number[]>();
  let ours = '';
  let peer: string | null = null;
  console.log(
    `batch ${batch}, ${dimension} dimensions, ${threads} threads; seconds per step of the slowest worker, in turn; MB of the largest`,
  );
  console.log('                           circlet      peer     ratio        MB  its head   peer MB  its head');
  for (const configuration of options.configurations) {
    const timed = await timeConfiguration(configuration, options);
    ours = timed.versions.ours;
    peer ??= timed.versions.peer;
    const { classes, head } = configuration;
    const reference = timed.peerLosses ?? whole.get(classes) ?? (head === 'sampled' ? null : timed.row.losses);
    if (reference !== null) whole.set(classes, reference);
    assertHeadLosses(configuration, timed.row.losses, reference);
    rows.push(timed.row);
    console.log(tableRow(timed.row));
  }
  const ratios = Object.fromEntries(
    rows.flatMap((each) => (each.geomean === null ? [] : [[nameOf(each), each.geomean]])),
  );
  const versions = { node: process.version, ours, peer };
  return {
    ratios,
    geomean: geometricMean(Object.values(ratios)),
    rows,
    batch,
    dimension,
    sampleRate,
    threads,
    versions,
  };
}

/** Formats a row with both sides' seconds, their ratio, and both sides' megabytes. */
export function tableRow(each: HeadRow): string {
  const { secondsPerStep, peerSecondsPerStep, geomean } = each;
  return (
    row(nameOf(each).padEnd(24), [secondsPerStep, peerSecondsPerStep, geomean]) +
    columns([each.peakMegabytes, each.headMegabytes, each.peerPeakMegabytes, each.peerHeadMegabytes], 0)
  );
}

/**
 * Summarizes one configuration.
 *
 * @param steps - Each step of Circlet's ranks. The first `warmUp` are not timed.
 * @param peerSteps - The same steps of PyTorch, or none.
 */
export function headRow(
  configuration: HeadConfiguration,
  steps: readonly (readonly HeadRankStep[])[],
  peerSteps: readonly (readonly HeadRankStep[])[],
  warmUp: number = WARM_UP_STEPS,
): HeadRow {
  const ofHead = ({ peakBytes, bareBytes }: HeadRankStep): number => peakBytes - bareBytes;
  const pairs = steps.map((ranks, index): Pair => ({
    seconds: slowest(ranks) ?? NaN,
    peerSeconds: slowest(peerSteps[index]),
  }));
  return {
    ...configuration,
    ...summarise(pairs.slice(warmUp)),
    peakMegabytes: mostMegabytes(steps) ?? NaN,
    headMegabytes: mostMegabytes(steps, ofHead) ?? NaN,
    peerPeakMegabytes: mostMegabytes(peerSteps),
    peerHeadMegabytes: mostMegabytes(peerSteps, ofHead),
    losses: steps.map(([first]) => first?.loss ?? NaN),
  };
}

async function timeConfiguration(configuration: HeadConfiguration, options: HeadOptions) {
  const { batch, dimension, sampleRate, threads, peerPython, pairs } = options;
  const task: HeadTask = { ...configuration, batch, dimension, sampleRate };
  await using ours = await startOurs(task, threads);
  await using weights = peerPython === null || task.classes > MAX_PEER_CLASSES ? null : await classWeightsFile(task);
  await using peer =
    weights === null || peerPython === null
      ? null
      : await startPeer(peerPython, task, { threads, weights: weights.path });
  const steps: (readonly HeadRankStep[])[] = [];
  const peerSteps: (readonly HeadRankStep[])[] = [];
  for (let step = 0; step < WARM_UP_STEPS + pairs; step++) {
    const ranks = await ours.step();
    assertSameLoss(ranks);
    steps.push(ranks);
    if (peer !== null) peerSteps.push(await peer.step());
  }
  await ours.mustHaveEqualReplicas();
  return {
    row: headRow(configuration, steps, peerSteps),
    peerLosses: peer === null ? null : peerSteps.map(([first]) => first?.loss ?? NaN),
    versions: { ours: ours.version, peer: peer?.version ?? null },
  };
}

/**
 * Writes Circlet's initial class weights to a row-major float32 file for PyTorch. Disposing of the result deletes it.
 */
export async function classWeightsFile({
  classes,
  dimension,
}: Pick<HeadTask, 'classes' | 'dimension'>): Promise<AsyncDisposable & { readonly path: string }> {
  const directory = await mkdtemp(join(tmpdir(), 'circlet-bench-'));
  const path = join(directory, 'class-weights');
  const file = await open(path, 'wx');
  for (let firstClass = 0; firstClass < classes; firstClass += BLOCK) {
    const numRows = Math.min(BLOCK, classes - firstClass);
    const values = initialClassWeights({ dimension, numClasses: classes, seed: SEED, firstClass, numRows });
    await file.writeFile(new Uint8Array(values.buffer));
  }
  await file.close();
  return { path, [Symbol.asyncDispose]: () => rm(directory, { recursive: true, force: true }) };
}

/**
 * Checks a head's losses against those of the dense head. A sharded head must match at every step. A sampled head sees
 * fewer classes, so its first loss must be smaller, but still the larger part of the dense one.
 *
 * @param losses - The loss of every step, from the first.
 * @param whole - The dense head's losses from the same weights, or null to skip the check.
 */
export function assertHeadLosses(
  configuration: HeadConfiguration,
  losses: readonly number[],
  whole: readonly number[] | null,
): void {
  if (whole === null) return;
  const isRight =
    configuration.head === 'sampled'
      ? (loss: number, expected: number, step: number) =>
          loss > 0 && (step > 0 || (loss < expected * (1 + TOLERANCE) && loss > expected / 2))
      : (loss: number, expected: number) => Math.abs(loss / expected - 1) < TOLERANCE;
  const wrong = losses.findIndex((loss, step) => !isRight(loss, whole[step] ?? NaN, step));
  if (wrong >= 0) {
    throw new Error(
      `${nameOf(configuration)}: the loss at step ${wrong} is ${losses[wrong]}, the whole head's ${whole[wrong]}: the figures would mean nothing`,
    );
  }
}
