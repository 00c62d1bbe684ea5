import { readFileSync } from 'node:fs';
import { numElements } from '@circlet/common';
import { EvaluationError, evaluateRetrieval, scoreDifference } from '@circlet/evaluation';
import { engineSimilarity, putInitialWeights } from '@circlet/inference';
import { applyOverrides, parseWrittenRecipe, type Recipe } from '@circlet/recipe';
import { locateTensorflow, startTensorflow, tensorflowEngine, XlaError } from '@circlet/tensorflow';
import { createTrainer, type Trainer } from '@circlet/training';

/**
 * Before `circlet train` chooses its recipe, a trial of a few seconds measures this machine's speed. It also compares
 * two framings, which are ways to fit an image to the input: whole, or as a centre crop.
 */
export interface TrialOptions {
  /** A recipe whose model, batch size and frozen layers are timed. */
  readonly recipe: string;
  readonly precision: Recipe['precision'];
  /** A file with the pixels of N whole images, which may be followed by the centre crops of the same N. */
  readonly pixels: string;
  /** The class of each of the N images, in an order that keeps a class together. */
  readonly labels: readonly number[];
  /** The comparison of the framings ends after this time. */
  readonly maxSeconds: number;
  /** Whether to time a training step too. */
  readonly timesTraining: boolean;
  readonly threads: number;
  readonly plugin: readonly string[];
}

export interface TrialResult {
  /** The time from the start of the process until the model had its weights and had embedded a batch. */
  readonly startSeconds: number;
  /** The time that one image takes to embed. */
  readonly embedSeconds: number;
  /** The time of one image's forward and backward pass, and of one optimizer step. Both are 0 if they were not timed. */
  readonly gradientSeconds: number;
  readonly applySeconds: number;
  /**
   * The stem is the frozen lower layers, and is null if their output cannot be cached. `seconds` is one image's time in
   * them, which `gradientSeconds` leaves out. `isExact` means that they compute in fp32, as evaluation needs.
   */
  readonly stem: { readonly seconds: number; readonly isExact: boolean } | null;
  /** The mAP@R of both framings, and the half-width of their difference's 95% interval. Null if it was not measured. */
  readonly framings: { readonly whole: number; readonly crop: number; readonly margin: number } | null;
}

/** Each speed comes from at least this many measurements. */
const MIN_TIMINGS = 3;

/** Runs the pretrained backbone on a few images, so that `circlet train` can plan with its measured speed. */
export async function runTrial(options: TrialOptions): Promise<TrialResult> {
  const recipe = applyOverrides(parseWrittenRecipe(options.recipe, options.plugin), {}, options.precision);
  try {
    return await measure(recipe, options);
  } catch (error) {
    // The run will meet the same failure, warn of it and turn XLA off, so that is the speed to plan with.
    if (error instanceof XlaError) return await measure({ ...recipe, xla: false }, options);
    throw error;
  }
}

async function measure(recipe: Recipe, options: TrialOptions): Promise<TrialResult> {
  const { labels, maxSeconds, threads } = options;
  const engine = tensorflowEngine(startTensorflow({ directory: locateTensorflow().directory, threads }));
  const placeholders = { group: null, numClasses: 1, numMicroBatches: 1, totalSteps: 1, stepsPerEpoch: 1 };
  await using trainer = createTrainer({ engine, recipe, ...placeholders });
  await putInitialWeights(trainer, recipe, () => undefined);

  const { global: batchSize } = recipe.batch;
  const imageBytes = numElements(recipe.model.inputShape);
  const pixels = readFileSync(options.pixels);
  const numFramings = pixels.length / imageBytes / labels.length;
  // `pixels` has the shape [framings, N, imageBytes]. A batch that runs past the last image continues with the first.
  const batchAt = (first: number, framing = 0): Uint8Array =>
    Buffer.concat(
      Array.from({ length: batchSize }, (_, at) => {
        const begin = (framing * labels.length + ((first + at) % labels.length)) * imageBytes;
        return pixels.subarray(begin, begin + imageBytes);
      }),
    );
  const embeddings = Array.from({ length: numFramings }, (): number[] => []);
  const timings: number[] = [];
  let [numEmbedded, startSeconds] = [0, 0];
  const isComparing = (): boolean =>
    numFramings > 1 && numEmbedded < labels.length && process.uptime() - startSeconds < maxSeconds;
  // The timed batches also serve to compare the framings. `<=` adds a warm-up run, which is discarded.
  while (timings.length <= MIN_TIMINGS || isComparing()) {
    for (const [framing, flatEmbeddings] of embeddings.entries()) {
      const [embedded, seconds] = await timed(() => trainer.embed(batchAt(numEmbedded, framing), batchSize, batchSize));
      for (const value of embedded) flatEmbeddings.push(value);
      timings.push(seconds);
      // Startup ends with the first batch.
      startSeconds ||= process.uptime();
    }
    numEmbedded += batchSize;
  }
  const framings = await compareFramings(embeddings, labels.slice(0, numEmbedded), recipe.model.embeddingDimension);
  const step = options.timesTraining
    ? await timeStep(trainer, batchAt(0), recipe)
    : { gradientSeconds: 0, applySeconds: 0, stem: null };
  return { startSeconds, embedSeconds: typicalTime(timings) / batchSize, ...step, framings };
}

async function timeStep(
  trainer: Trainer,
  images: Uint8Array,
  { batch: { global: batchSize }, precision }: Recipe,
): Promise<Pick<TrialResult, 'gradientSeconds' | 'applySeconds' | 'stem'>> {
  const items = Int32Array.from({ length: batchSize }, (_, at) => at);
  // Each two images form a made-up class, so that every image has a positive.
  const labels = items.map((at) => Math.floor(at / 2));
  const [stemTimes, gradientTimes, applyTimes]: [number[], number[], number[]] = [[], [], []];
  while (gradientTimes.length <= MIN_TIMINGS) {
    const [input, stemSeconds] = await timed(
      async () => (await trainer.stem?.(images, /* count */ batchSize, batchSize)) ?? images,
    );
    stemTimes.push(stemSeconds);
    const [pending, seconds] = await timed(() => trainer.gradients([{ images: input, items, labels }]));
    gradientTimes.push(seconds);
    const [, applySeconds] = await timed(() => trainer.apply(pending));
    applyTimes.push(applySeconds);
  }
  return {
    gradientSeconds: typicalTime(gradientTimes) / batchSize,
    applySeconds: typicalTime(applyTimes),
    stem:
      trainer.stem === undefined
        ? null
        : { seconds: typicalTime(stemTimes) / batchSize, isExact: precision === 'fp32' },
  };
}

async function compareFramings(
  [whole, crop]: readonly (readonly number[])[],
  labels: readonly number[],
  dimension: number,
): Promise<TrialResult['framings']> {
  if (whole === undefined || crop === undefined) return null;
  using similarityBlock = engineSimilarity();
  const score = (values: readonly number[]) => {
    const embeddings = Float32Array.from(values.slice(0, labels.length * dimension));
    return evaluateRetrieval({ embeddings, dimension, labels: Int32Array.from(labels), similarityBlock });
  };
  try {
    const [ofWhole, ofCrop] = [await score(whole), await score(crop)];
    return { whole: ofWhole.mapAtR, crop: ofCrop.mapAtR, margin: scoreDifference(ofCrop, ofWhole, 'mapAtR').margin };
  } catch (error) {
    // The few images that there was time for may have no positive pair.
    if (error instanceof EvaluationError) return null;
    throw error;
  }
}

async function timed<T>(work: () => Promise<T>): Promise<readonly [result: T, seconds: number]> {
  const begin = performance.now();
  return [await work(), (performance.now() - begin) / 1000];
}

/** Returns the lower quartile, which other programs' short bursts do not move. The first run compiles, and is left out. */
function typicalTime(timings: readonly number[]): number {
  const sorted = timings.slice(1).sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 4)] as number;
}
