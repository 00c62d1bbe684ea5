import { mkdtemp, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { parseRecipe, presetText, type Recipe } from '@circlet/recipe';
import { locateRuntime, startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import { beginCheckpoint, createTrainer, type Trainer } from '@circlet/training';
import { columns, median } from '../report.ts';
import { noise, WARM_UP_STEPS } from '../step/training-step.ts';
import type { CheckpointOptions } from './options.ts';

/** The timing of a stretch of steps, with or without a checkpoint that starts before its first step. */
export interface Stretch {
  /** The wall time until the last step was applied. */
  readonly seconds: number;
  /** The CPU time of all threads, including a write that outlasts the steps. */
  readonly processorSeconds: number;
  /** The time for which the checkpoint blocked the first step. */
  readonly waitSeconds: number;
  /** The time until the checkpoint was verified and renamed, or 0 without one. */
  readonly writeSeconds: number;
}

/** The results that `--json` prints. */
export interface CheckpointReport {
  /** The time of each stretch without a checkpoint, divided by that of its partner with one. */
  readonly ratios: readonly number[];
  /** These costs are medians over the pairs. */
  readonly costShare: number;
  readonly processorShare: number;
  /** The CPU time of a checkpoint while nothing trains, and its fraction of a stretch without one. */
  readonly aloneSeconds: number;
  readonly aloneShare: number;
  readonly waitSeconds: number;
  readonly writeSeconds: number;
  readonly secondsPerStep: number;
  readonly megabytes: number;
  readonly every: number;
  readonly versions: { readonly node: string; readonly engine: string };
}

/** This many checkpoints are also timed without training, which other load on the machine disturbs least. */
const ALONE = 5;

const HEADINGS = ['with, s', 'without', 'cost %', 'cpu %', 'wait, s', 'write, s'];

/**
 * Times training with and without background checkpoints, in alternation. It throws if a checkpoint cannot be written.
 */
export async function timeSaving(options: CheckpointOptions): Promise<CheckpointReport> {
  const { every, pairs, threads, preset } = options;
  await using engine = tensorflowEngine(
    startRuntime({ directory: locateRuntime().directory, intraOpThreads: threads, interOpThreads: 2 }),
  );
  const folder = await mkdtemp(join(options.folder, 'circlet-checkpoint-'));
  try {
    const recipe = parseRecipe(presetText(preset), 'fp32');
    await using trainer = trainerOf(recipe, engine);
    const batch = batchOf(recipe);
    const step = async (): Promise<void> => await trainer.apply(await trainer.gradients([batch]));
    for (let count = 0; count < WARM_UP_STEPS; count++) await step();
    const run = (isSaving: boolean): Promise<Stretch> => stretch(trainer, step, every, isSaving ? folder : null);
    console.log(`${preset}, ${threads} threads, a checkpoint every ${every} steps; pairs in turn`);
    console.log(HEADINGS.map((heading) => heading.padStart(10)).join(''));
    const rows: { with: Stretch; without: Stretch }[] = [];
    for (let pair = 0; pair < pairs; pair++) {
      // The order alternates, so that a change in the machine's speed favors neither side.
      const isFirst = pair % 2 === 0;
      const [one, other] = [await run(isFirst), await run(!isFirst)];
      const row = isFirst ? { with: one, without: other } : { with: other, without: one };
      rows.push(row);
      console.log(columns(figures(row)));
    }
    const shares = rows.map(figures);
    const middle = (column: number): number => median(shares.map((row) => row[column] as number));
    const alone: number[] = [];
    for (let count = 0; count < ALONE; count++) {
      alone.push((await stretch(trainer, step, 0, folder)).processorSeconds);
    }
    const withoutProcessorSeconds = median(rows.map(({ without }) => without.processorSeconds));
    const report: CheckpointReport = {
      ratios: rows.map((row) => row.without.seconds / row.with.seconds),
      costShare: middle(2) / 100,
      processorShare: middle(3) / 100,
      aloneSeconds: median(alone),
      aloneShare: median(alone) / withoutProcessorSeconds,
      waitSeconds: middle(4),
      writeSeconds: middle(5),
      secondsPerStep: middle(1) / every,
      megabytes: await megabytesOf(folder, trainer.step),
      every,
      versions: { node: process.version, engine: engine.description },
    };
    console.log(
      `${columns([0, 1, 2, 3, 4, 5].map(middle))}  medians; ${report.megabytes.toFixed(0)} MB, a step ${report.secondsPerStep.toFixed(3)} s`,
    );
    console.log(
      `a checkpoint alone: ${report.aloneSeconds.toFixed(3)} s of processor time, ${(100 * report.aloneShare).toFixed(2)} % of a stretch's`,
    );
    return report;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Returns a row's figures in the order of `HEADINGS`. */
export function figures(row: { readonly with: Stretch; readonly without: Stretch }): number[] {
  const { with: saving, without } = row;
  return [
    saving.seconds,
    without.seconds,
    100 * (saving.seconds / without.seconds - 1),
    100 * (saving.processorSeconds / without.processorSeconds - 1),
    saving.waitSeconds,
    saving.writeSeconds,
  ];
}

async function stretch(
  trainer: Trainer,
  step: () => Promise<void>,
  every: number,
  folder: string | null,
): Promise<Stretch> {
  const usage = process.cpuUsage();
  const beginMs = performance.now();
  const since = (): number => (performance.now() - beginMs) / 1000;
  let writeSeconds = 0;
  const writing = folder === null ? null : await beginCheckpoint(trainer, null, folder, ABOUT);
  const written = writing?.written.then(() => void (writeSeconds = since()));
  const waitSeconds = since();
  for (let count = 0; count < every; count++) await step();
  const seconds = since();
  await written;
  const { user, system } = process.cpuUsage(usage);
  return { seconds, processorSeconds: (user + system) / 1e6, waitSeconds, writeSeconds };
}

const ABOUT = { epoch: 0, recipe: '', sampler: null, random: null, metadata: {} };
const IMAGES_PER_CLASS = 4;

function trainerOf(recipe: Recipe, engine: Parameters<typeof createTrainer>[0]['engine']): Trainer {
  const numClasses = recipe.batch.global / IMAGES_PER_CLASS;
  return createTrainer({
    engine,
    group: null,
    recipe,
    numClasses,
    numShards: 1,
    totalSteps: 1_000_000,
    stepsPerEpoch: 1_000,
  });
}

/** Returns a made-up batch, because a step's time does not depend on the images. */
function batchOf({ batch: { global }, model: { inputShape } }: Recipe) {
  const pixels = inputShape.reduce((product, size) => product * size, 1);
  return {
    images: noise(global * pixels, 0),
    labels: Int32Array.from({ length: global }, (_, index) => Math.floor(index / IMAGES_PER_CLASS)),
    items: Int32Array.from({ length: global }, (_, index) => index),
  };
}

async function megabytesOf(folder: string, lastStep: number): Promise<number> {
  let bytes = 0;
  for (let step = lastStep; step >= 0 && bytes === 0; step--) {
    const files = ['model', 'optimizer'].map((name) =>
      join(folder, `step-${String(step).padStart(6, '0')}`, `${name}.safetensors`),
    );
    const sizes = await Promise.all(
      files.map((file) =>
        stat(file).then(
          ({ size }) => size,
          () => 0,
        ),
      ),
    );
    bytes = sizes.reduce((sum, size) => sum + size, 0);
  }
  return bytes / 2 ** 20;
}
