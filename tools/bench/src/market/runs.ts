import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { median } from '../report.ts';
import { COORDINATOR } from '../run-circlet.ts';
import { type MeasuredProcess, measureProcess } from './measure-process.ts';
import type { MarketOptions } from './options.ts';

const PEER = join(import.meta.dirname, '../../peers/torch_market.py');

export interface RunResult {
  /** From the start of the command to the last checkpoint. */
  readonly trainSeconds: number;
  /** The median step. */
  readonly stepSeconds: number;
  /** From the last checkpoint to the end of the command. */
  readonly evaluationSeconds: number;
  readonly peakMegabytes: number;
  readonly rank1: number;
  readonly map: number;
}

export interface CircletResult extends RunResult {
  readonly steps: number;
}

/** Runs `launch` with one worker. `folder` is an empty folder for its files. */
export async function runCirclet(options: MarketOptions, seed: number, folder: string): Promise<CircletResult> {
  const [recipe, run] = [join(folder, 'recipe.yaml'), join(folder, 'run')];
  writeFileSync(recipe, marketRecipe(options, seed));
  const measured = await measureProcess(process.execPath, [
    ...[COORDINATOR, 'launch', `--recipe=${recipe}`, `--data=${options.data}`, `--run-dir=${run}`],
    ...['--workers=1', '--device=cpu', `--threads=${options.threads}`, '--heartbeat-timeout=600', '--hang-timeout=600'],
    ...(options.withReport ? [] : ['--skip-embeddings']),
  ]);
  const { steps, scores } = JSON.parse(readFileSync(join(run, 'report.json'), 'utf8')) as {
    readonly steps: number;
    readonly scores: Readonly<Record<'recallAt1' | 'map', number>> | null;
  };
  if (scores === null) throw new Error(`Circlet found nothing to evaluate in ${options.data}.`);
  const events = readLines<{ event: string; time: string }>(join(run, 'events.jsonl'));
  const trainedAtMs = Date.parse(events.findLast(({ event }) => event === 'checkpoint saved')?.time ?? '');
  return {
    ...costsOf(measured, trainedAtMs),
    stepSeconds: medianStepSeconds(run),
    rank1: scores.recallAt1,
    map: scores.map,
    steps,
  };
}

/** Runs the peer for as many steps as Circlet took. */
export async function runPeer(options: MarketOptions, seed: number, folder: string, steps: number): Promise<RunResult> {
  const { data, pretrained, precision, threads, epochs, peerPython = 'python3' } = options;
  const values = { data, out: folder, pretrained, precision, threads, seed, steps, 'steps-per-epoch': steps / epochs };
  const flags = Object.entries(values).flatMap(([name, value]) => (value === undefined ? [] : [`--${name}=${value}`]));
  const measured = await measureProcess(peerPython, [PEER, ...flags]);
  const { trainedAtMs, ...answer } = JSON.parse(measured.stdout) as Record<
    'trainedAtMs' | 'stepSeconds' | 'rank1' | 'map',
    number
  >;
  return { ...costsOf(measured, trainedAtMs), ...answer };
}

function costsOf(
  { beginMs, endMs, peakBytes }: MeasuredProcess,
  trainedAtMs: number,
): Pick<RunResult, 'trainSeconds' | 'evaluationSeconds' | 'peakMegabytes'> {
  return {
    trainSeconds: (trainedAtMs - beginMs) / 1000,
    evaluationSeconds: (endMs - trainedAtMs) / 1000,
    peakMegabytes: peakBytes / 1e6,
  };
}

function readLines<T>(path: string): T[] {
  const lines = readFileSync(path, 'utf8').trim().split('\n');
  return lines.map((line) => JSON.parse(line) as T);
}

/** A long run's history has one point for every `stride` steps. */
function medianStepSeconds(run: string): number {
  const history = JSON.parse(readFileSync(join(run, 'history.json'), 'utf8')) as {
    readonly steps: { readonly stride: number; readonly columns: { readonly seconds: readonly number[] } };
  };
  const { stride, columns } = history.steps;
  return median(columns.seconds.map((end, index) => (end - (columns.seconds[index - 1] ?? 0)) / stride));
}

/** Returns the recipe file of the training that peers/torch_market.py repeats. */
function marketRecipe({ epochs, precision, pretrained }: MarketOptions, seed: number): string {
  return JSON.stringify({
    name: 'market-benchmark',
    model: {
      backbone: 'resnet50',
      inputShape: [128, 64, 3],
      embeddingDimension: 2048,
      ...(pretrained !== undefined && { initialWeights: pretrained }),
    },
    losses: [{ kind: 'class-circle', gamma: 128, margin: 0.25 }],
    data: {
      resize: { kernel: 'pil-bilinear', fit: 'fill' },
      normalization: { mean: [123.675, 116.28, 103.53], deviation: [58.395, 57.12, 57.375] },
      augmentation: { flip: 0.5, cropPadding: 5 },
      sampler: { P: 16, K: 4 },
    },
    batch: { global: 64 },
    optimizer: {
      kind: 'adam',
      learningRate: 7e-4,
      weightDecay: 5e-4,
      decayed: ['weight', 'bias', 'norm-scale', 'norm-offset', 'head'],
    },
    schedule: { kind: 'cosine', warmupEpochs: 0.25 },
    epochs,
    precision,
    seed,
  });
}
