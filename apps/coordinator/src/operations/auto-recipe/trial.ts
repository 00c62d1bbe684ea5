// The trial is a short benchmark of the pretrained model, from which `circlet train` sizes its run. It also compares
// two framings of the images: the whole image, and the model's own centre crop.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { writableTmpdir } from '@circlet/common/internal/folders';
import { imageLoader, type Item, sampleClasses } from '@circlet/data';
import type { DataRecipe, Recipe } from '@circlet/recipe';
import { gpuEnvironment } from '@circlet/tensorflow/hardware';
import { keepsWholePicture, wholePicture } from '../../cluster/settings/framing.ts';
import { possibleXlaAbort } from '../../cluster/membership/xla-fallback.ts';
import { runInWorker, TaskCrashedError } from '../../cluster/processes/worker-program.ts';
import { chooseRates } from './choose-rates.ts';
import { chooseMode } from './choose-recipe.ts';
import { inputShapes } from './choose-resolution.ts';
import type { Situation } from './situation.ts';

/** The two framings are compared on at most this many images, and for at most this fraction of the budget. */
const MAX_IMAGES = 192;
const SHARE_OF_BUDGET = 0.02;
/** This many images are decoded before the decoder is timed. */
const WARM_UP_IMAGES = 2;

export interface TrialSettings {
  readonly precision: Recipe['precision'];
  readonly threads: number;
  /** The id of the first GPU, if there is one. */
  readonly gpu: string | undefined;
  readonly plugins: readonly string[];
  readonly signal: AbortSignal;
}

type SituationBeforeTrial = Omit<Situation, 'speed' | 'framings'>;

/** Tells whether a trial can change the recipe. Without a budget, it only compares the framings. */
export function needsTrial(situation: SituationBeforeTrial): boolean {
  return situation.budgetSeconds < Infinity || comparesFramings(situation);
}

/** Stands in for a trial, with about the speed of DINOv2-S on this many AVX2 cores. */
export function withoutTrial(numCores: number): Pick<Situation, 'speed' | 'framings'> {
  return {
    speed: {
      isAssumed: true,
      inputShape: [140, 140, 3],
      startSeconds: 3,
      decodeSeconds: 0.002,
      embedSeconds: 0.06 / numCores,
      gradientSeconds: 0.06 / numCores,
      stem: { seconds: 0.04 / numCores, isExact: true },
      applySeconds: 0.05,
    },
    framings: null,
  };
}

/**
 * Runs the pretrained model on some training images in a worker process. It measures how fast this machine decodes,
 * embeds and trains, and whether the model's own crop scores better than the whole picture.
 */
export async function runTrial(
  situation: SituationBeforeTrial,
  { precision, threads, gpu, plugins, signal }: TrialSettings,
): Promise<Pick<Situation, 'speed' | 'framings'>> {
  const { split, pretrained, imageSize, budgetSeconds, fixed: userSettings } = situation;
  const { model, data } = pretrained;
  // The candidate sizes descend. The third from the end is timed, and the times of the others are scaled from it.
  const inputShape = userSettings.inputShape ?? inputShapes(model, imageSize).slice(-3)[0] ?? model.inputShape;
  const classOf = (item: number): number => (split.train.items.at(item) as Item).classIndex;
  const seed = 1;
  const items = sampleClasses(split.train, MAX_IMAGES, seed).sort((a, b) => classOf(a) - classOf(b));
  const decode = async (resize: DataRecipe['resize']) => {
    const [height, width, channels] = inputShape;
    await using loader = imageLoader(split.train, {
      shape: { height, width, channels },
      seed,
      resize,
      maxBroken: split.train.items.length,
    });
    await loader.load({ items: items.subarray(0, WARM_UP_IMAGES), augment: null });
    const begin = performance.now();
    const batch = await loader.load({ items, augment: null });
    return { ...batch, seconds: (performance.now() - begin) / 1000 };
  };
  const whole = await decode(wholePicture(data.resize));
  const crop = comparesFramings(situation) ? [await decode(data.resize)] : [];

  const { mode } = chooseMode(situation);
  // A batch must be large enough to keep the device busy, and small enough to take a slow one only seconds.
  const batchSize = gpu === undefined ? Math.min(32, Math.max(8, 4 * threads)) : 32;
  const freezesLowerLayers = mode === 'quick';
  const recipe = {
    name: 'trial',
    model: { ...model, inputShape, batchNorm: 'frozen' },
    losses: [{ kind: 'pair-circle', gamma: 32, margin: 0.25 }],
    data: { ...data, cacheFeatures: true, sampler: { P: batchSize / 2, K: 2 } },
    batch: { global: batchSize },
    optimizer: { kind: 'adamw', ...chooseRates(mode, model, freezesLowerLayers, batchSize, situation.graph) },
    epochs: 1,
  };
  const folder = mkdtempSync(join(writableTmpdir(), 'circlet-trial-'));
  try {
    const pixels = join(folder, 'pixels');
    writeFileSync(pixels, Buffer.concat([whole, ...crop].map(({ images }) => images)));
    const measure = (overrides: { xla?: false }) =>
      runInWorker(
        'trial',
        {
          recipe: JSON.stringify({ ...recipe, ...overrides }),
          precision,
          threads,
          plugin: plugins,
          device: gpu === undefined ? 'cpu' : 'gpu',
          pixels,
          labels: [...whole.labels],
          maxSeconds: Math.min(60, SHARE_OF_BUDGET * budgetSeconds),
          // A training step is timed only if the backbone is fine-tuned (no linear probe) within a time budget.
          timesTraining: mode !== 'probe' && budgetSeconds < Infinity,
        },
        { signal },
        { env: { ...process.env, ...gpuEnvironment(gpu ?? '') } },
      );
    const { framings, ...speed } = await measure({}).catch((error: unknown) => {
      const hasAborted = error instanceof TaskCrashedError && possibleXlaAbort(error.lastLines) !== undefined;
      if (gpu === undefined || !hasAborted) throw error;
      // The run will meet the same abort, warn of it and turn XLA off, so that is the speed to plan with.
      return measure({ xla: false });
    });
    return { speed: { ...speed, inputShape, decodeSeconds: whole.seconds / items.length }, framings };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Returns the seconds in which the teacher loads and embeds one image at its own input size. */
export async function timeTeacher(
  situation: SituationBeforeTrial,
  pretrained: Situation['pretrained'],
  settings: TrialSettings,
): Promise<number> {
  // These settings make the trial skip both the training step and the comparison of framings.
  const fixed = { mode: 'probe', inputShape: pretrained.model.inputShape, framing: {} } as const;
  const { speed } = await runTrial({ ...situation, pretrained, graph: undefined, fixed }, settings);
  return speed.decodeSeconds + speed.embedSeconds;
}

function comparesFramings({ pretrained, fixed }: SituationBeforeTrial): boolean {
  return !keepsWholePicture(pretrained.data.resize) && fixed.framing === undefined && fixed.unlabeled !== true;
}
