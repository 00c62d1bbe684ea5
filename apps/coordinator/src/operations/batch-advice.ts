// Advises on a batch size that does not suit the learning rate, the number of workers or batch norm. It never changes the batch.
import { UsageError } from '@circlet/common';
import { counted } from '@circlet/common/format';
import { isBuiltIn, parseWrittenRecipe, type Recipe, RecipeInvalidError } from '@circlet/recipe';
import { unevenDealCost } from '@circlet/recipe/internal';
import type { Gpu } from '@circlet/tensorflow/hardware';
import { whyOneGpuIsFaster } from '../cluster/settings/lone-gpu.ts';
import { ENOUGH_CLASSES } from '../cluster/settings/micro-batches.ts';
import { flagValues } from '../cluster/settings/recipe-overrides.ts';
import { batchNormSize } from '../cluster/settings/resume-changes.ts';
import { type OriginalRecipe, rateAdvice, rateNote } from './rate-advice.ts';
import type { ResolvedLaunch } from './resolve-launch.ts';

type Launch = Pick<ResolvedLaunch, 'flags' | 'text' | 'written' | 'recipe'>;

export interface BatchAdvice {
  /** Parses the recipe again without the flags, which only some advice needs. */
  readonly original: () => OriginalRecipe;
  /** A note that the learning rate or the warm-up does not suit --batch-size, or null. */
  readonly rateAdvice: string | null;
}

export function batchAdvice(launch: Launch): BatchAdvice {
  const original = (): OriginalRecipe => originalRecipe(launch);
  return { original, rateAdvice: launch.flags.batchSize === undefined ? null : rateNote(original(), launch.recipe) };
}

function originalRecipe({ flags, text, written }: Launch): OriginalRecipe {
  try {
    return { ...parseWrittenRecipe(text, flags.plugin), hasWarmupFlag: 'schedule.warmupSteps' in flagValues(flags) };
  } catch (error) {
    // The file may be complete only with the flags.
    if (error instanceof RecipeInvalidError) return written;
    throw error;
  }
}

/** A GPU is assumed to wait for the host's kernel launches with fewer images than this, unless they are large. */
const ENOUGH_IMAGES = 64;
const ENOUGH_PIXELS = ENOUGH_IMAGES * 112 * 112;
/** More GPUs than this are assumed to be on several nodes. */
const GPUS_PER_NODE = 8;

const CURED = 'The advice above ends this too.';

/** A global batch is cut into `numMicroBatches` micro-batches, which are dealt out to the workers. */
interface Division {
  readonly numWorkers: number;
  readonly numMicroBatches: number;
  /** The workers' GPUs, where they are known. */
  readonly gpus?: readonly Gpu[];
}

/**
 * Returns the warnings about how the batch is divided. If the GPUs would idle, only that warning names a batch size, so that the
 * advice is one set of flags.
 * @param numGpuNodes - The number of nodes whose GPUs should be kept busy, or null to leave that question out.
 */
export async function batchWarnings(
  original: () => OriginalRecipe,
  recipe: Recipe,
  division: Division,
  numGpuNodes: number | null,
): Promise<string[]> {
  const idle = numGpuNodes === null ? null : idleGpusWarning(original(), recipe, division, numGpuNodes);
  const enough = numGpuNodes === null ? 1 : enoughImages(recipe, numGpuNodes);
  const uneven = idle === null ? unevenBatchWarning(recipe, division, enough) : null;
  const isCured = idle !== null && recipe.batch.shardSize === null && enoughImages(recipe, 1) >= ENOUGH_CLASSES;
  return [uneven, idle, await batchNormWarning(recipe, division, isCured)].filter((warning) => warning !== null);
}

/** Returns the number of nodes that --check assumes for this many GPUs. */
export function assumedNodes(numGpus: number): number {
  return Math.ceil(numGpus / GPUS_PER_NODE);
}

/** Says what fixed micro-batches cost if they do not divide among the workers, and how to avoid it. */
export function unevenBatchWarning(
  recipe: Recipe,
  { numWorkers, numMicroBatches }: Division,
  minImagesEach = 1,
): string | null {
  const { batch } = recipe;
  const cost = unevenDealCost(batch.global, numMicroBatches, numWorkers);
  if (cost === null) return null;
  const unfix = recipe.deterministic
    ? ''
    : ' --set=batch.microBatchSize=null would give the workers equal shares of this batch.';
  // Only a resumed run has fixed micro-batches without a set size.
  if (batch.shardSize === null) return cost + unfix;
  const unit = batchUnit(recipe, numWorkers * batch.shardSize);
  const below = unit * Math.floor(batch.global / unit);
  const smallest = Math.max(2 * imagesPerClass(recipe), minImagesEach * numWorkers);
  const fitting = [below, below + unit].filter((images) => images >= smallest);
  return `${cost} ${fitting.map((images) => `--batch-size=${images}`).join(' or ')} would keep all workers busy.${unfix}`;
}

function imagesPerClass({ data }: Recipe): number {
  return typeof data.sampler === 'string' ? 1 : data.sampler.K;
}

/** Returns the smallest multiple of `numImages` that the sampler can draw. */
function batchUnit(recipe: Recipe, numImages: number): number {
  let unit = numImages;
  while (unit % imagesPerClass(recipe) !== 0) unit += numImages;
  return unit;
}

/**
 * Returns a warning if the micro-batches leave batch norm too few images or classes, and otherwise null.
 * @param isCured - Whether the advice for idle GPUs, which is printed before, gives each micro-batch enough images.
 */
export async function batchNormWarning(
  recipe: Recipe,
  { numWorkers, numMicroBatches }: Division,
  isCured = false,
): Promise<string | null> {
  const { batch, data } = recipe;
  const size = batchNormSize(recipe, batch.global / numMicroBatches);
  if (size === 1 && (await hasBatchNorm(recipe))) {
    const advice = isCured ? CURED : twoImagesEach(recipe, numMicroBatches);
    return `A micro-batch has only one image, on which a batch norm of pooled features fails. ${advice}`;
  }
  // A tiny global batch is small for batch norm however it is divided.
  if (size === null || size === batch.global || batch.global <= ENOUGH_CLASSES) return null;
  const adjacentImages = typeof data.sampler === 'string' || batch.spreadClasses === true ? 1 : data.sampler.K;
  const numClasses = Math.ceil(size / adjacentImages);
  if (numClasses >= ENOUGH_CLASSES || !(await hasBatchNorm(recipe))) return null;
  const isSmall = size < ENOUGH_CLASSES;
  const fewer = isSmall ? counted(size, 'image') : counted(numClasses, 'class', 'classes');
  const flags = [
    ...(adjacentImages > 1 ? ['--set=batch.spreadClasses=true'] : []),
    ...(isSmall && !isCured ? [largerMicroBatches(recipe, numWorkers)] : []),
  ];
  const synchronise = recipe.deterministic ? '' : ', or use SyncBatchNorm with --set=model.batchNorm=synchronised';
  return (
    `Batch norm sees only ${fewer} in each of the ${numMicroBatches} micro-batches, which can cost accuracy. ` +
    (flags.length === 0 ? CURED : `Pass ${flags.join(' ')}${synchronise}.`)
  );
}

/**
 * Refuses a micro-batch of one image for a built-in network that ends in a batch norm, which has no variance to divide by.
 * Only a worker can tell that of other networks, so they get a warning.
 * @throws UsageError
 */
export async function assertBatchNormHasImages(recipe: Recipe, { numMicroBatches }: Division): Promise<void> {
  const { model, batch, seed } = recipe;
  if (
    batchNormSize(recipe, batch.global / numMicroBatches) !== 1 ||
    model.onnx !== undefined ||
    !isBuiltIn('backbone', model.backbone)
  )
    return;
  const { buildNetwork } = await import('@circlet/training/network');
  if (!buildNetwork(model, seed).buffers.some(({ name }) => /(^|\.)(features|bottleneck)\./.test(name))) return;
  throw new UsageError(
    `A batch of ${counted(batch.global, 'image')} in ${counted(numMicroBatches, 'micro-batch', 'micro-batches')} leaves one with a single image, but the network's last batch norm needs two. ${twoImagesEach(recipe, numMicroBatches)}`,
  );
}

function twoImagesEach(recipe: Recipe, numMicroBatches: number): string {
  const { global, shardSize } = recipe.batch;
  const larger = `Pass --batch-size=${batchUnit(recipe, 2 * numMicroBatches)}`;
  if (shardSize !== null) return `${larger} --set=batch.microBatchSize=2.`;
  return global < 2 ? `${larger}.` : `${larger} or --workers=${Math.floor(global / 2)}.`;
}

/** Returns the flags that give each micro-batch enough images, and each worker a micro-batch. */
function largerMicroBatches(recipe: Recipe, numWorkers: number): string {
  const { batch } = recipe;
  // Equal shares need no fixed size, which would only make them unequal when a worker is lost.
  if (batch.shardSize === null && batch.global < ENOUGH_CLASSES * numWorkers)
    return `--batch-size=${batchUnit(recipe, ENOUGH_CLASSES * numWorkers)} or --workers=${Math.floor(batch.global / ENOUGH_CLASSES)}`;
  let size = ENOUGH_CLASSES;
  while (batch.global % size !== 0) size += 1;
  const flag = `--set=batch.microBatchSize=${size}`;
  if (size * numWorkers <= batch.global) return flag;
  const larger = batchUnit(recipe, size * numWorkers);
  return `${flag} with either --batch-size=${larger} or at most ${counted(batch.global / size, 'worker')}`;
}

/** Tells whether the network has a batch norm. That of a plugin or an ONNX file is built to find out, so ask this last. */
export async function hasBatchNorm({ model, seed }: Recipe): Promise<boolean> {
  if (model.onnx === undefined && isBuiltIn('backbone', model.backbone)) return model.backbone !== 'vit';
  const { buildNetwork } = await import('@circlet/training/network');
  try {
    return buildNetwork(model, seed).buffers.length > 0;
  } catch {
    // The workers report a network that cannot be built.
    return true;
  }
}

/** Returns the number of images that keep one GPU busy. */
function enoughImages({ model }: Recipe, numNodes: number): number {
  const [height, width] = model.inputShape;
  const imagesForEnoughPixels = ENOUGH_PIXELS / (height * width);
  const nextPowerOfTwo = 2 ** Math.max(1, Math.ceil(Math.log2(imagesForEnoughPixels)));
  // The waits for the network are about as long as those for the host, so several nodes need twice the images.
  return (numNodes > 1 ? 2 : 1) * Math.min(ENOUGH_IMAGES, nextPowerOfTwo);
}

/** Returns a warning if the batch is so small that the GPUs wait for communication, and otherwise null. */
export function idleGpusWarning(
  original: OriginalRecipe,
  recipe: Recipe,
  { numWorkers: numGpus, numMicroBatches, gpus = [] }: Division,
  numNodes: number = assumedNodes(numGpus),
): string | null {
  const { batch } = recipe;
  const enough = enoughImages(recipe, numNodes);
  const slower = numGpus === 1 ? null : whyOneGpuIsFaster(recipe, gpus);
  if (slower !== null) return `${numGpus} GPUs will be slower than one, because ${slower}. Use --workers=1.`;
  if (numGpus === 1 || batch.global >= enough * numGpus) return null;
  const busiest = Math.ceil((Math.ceil(numMicroBatches / numGpus) * batch.global) / numMicroBatches);
  const share =
    busiest < enough
      ? `none of them more than ${counted(busiest, 'image')}`
      : `them ${Math.floor(batch.global / numGpus)} images on average`;

  const gpusPerNode = Math.ceil(numGpus / numNodes);
  const suits = (count: number): boolean =>
    (batch.shardSize === null || (batch.global / batch.shardSize) % count === 0) &&
    batch.global >= count * enoughImages(recipe, Math.ceil(count / gpusPerNode));
  let fewer = numGpus - 1;
  while (fewer > 1 && !suits(fewer)) fewer -= 1;

  const unit = batchUnit(recipe, numGpus * (batch.shardSize ?? 1));
  const larger = unit * Math.ceil((enough * numGpus) / unit);
  const numClasses = larger / imagesPerClass(recipe);
  const useFewer =
    `With ${numGpus} GPUs, a batch of ${batch.global} gives ${share}. ` +
    `Below about ${enough}${numNodes > 1 ? ' on several nodes' : ''}, a GPU spends much of its time waiting for the host and the network. ` +
    `Use --workers=${fewer}${numNodes > 1 && fewer <= gpusPerNode ? ' on one node' : ''}`;
  // Class-level Circle loss on a class-balanced batch learns less with more classes in it (fast-reid's issues 41 and 350).
  if (typeof recipe.data.sampler !== 'string' && recipe.losses.some(({ kind }) => kind === 'class-circle'))
    return `${useFewer}.`;
  return (
    `${useFewer}, or try --batch-size=${larger} ${rateAdvice(original, recipe, larger)}.` +
    (typeof recipe.data.sampler === 'string' ? '' : ` A batch of ${larger} needs ${numClasses} training classes.`)
  );
}
