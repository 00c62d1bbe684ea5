// Advises on a batch size that does not suit the learning rate, the number of workers or batch norm. It never changes the batch.
import { counted } from '@circlet/common/format';
import { isBuiltIn, parseWrittenRecipe, type Recipe, type WrittenRecipe } from '@circlet/recipe';
import { batchNormSize } from '../cluster/settings/resume-changes.ts';
import type { ResolvedLaunch } from './resolve-launch.ts';

export interface BatchAdvice {
  /** The recipe with its own batch size, which --batch-size replaces. */
  readonly beforeBatchFlag: WrittenRecipe;
  /** A note that the learning rate was not scaled with --batch-size, or null. */
  readonly rateAdvice: string | null;
}

export function batchAdvice({ flags, text, written: recipeWithFlags, recipe }: ResolvedLaunch): BatchAdvice {
  if (flags.batchSize === undefined) return { beforeBatchFlag: recipeWithFlags, rateAdvice: null };
  const beforeBatchFlag = parseWrittenRecipe(text, flags.plugin);
  return { beforeBatchFlag, rateAdvice: unscaledRateAdvice(beforeBatchFlag, recipe) };
}

/** A GPU is assumed to wait for the host's kernel launches with fewer images than this, unless they are large. */
const ENOUGH_IMAGES = 64;
const ENOUGH_PIXELS = ENOUGH_IMAGES * 112 * 112;
/** More GPUs than this are assumed to be on several nodes. */
const GPUS_PER_NODE = 8;
/** SGD's rule for the rate has been tried up to this multiple of a batch (docs/scale/scaling.md#larger-batches-and-accuracy). */
const MAX_TRIED_RATIO = 16;

/** Suggests a learning rate if `--batch-size` has changed the batch a lot but not the rate, and otherwise returns null. */
function unscaledRateAdvice(beforeBatchFlag: WrittenRecipe, recipe: Recipe): string | null {
  const { batch, optimizer } = recipe;
  const ratio = batch.global / beforeBatchFlag.batch.global;
  if (optimizer.learningRate !== beforeBatchFlag.optimizer.learningRate || (ratio > 0.5 && ratio < 2)) return null;
  return (
    `--batch-size keeps the learning rate ${optimizer.learningRate}, which the recipe sets for ${beforeBatchFlag.batch.global} images. ` +
    `For ${batch.global}, try ${rateFlag(recipe, ratio)}.`
  );
}

/** A global batch is cut into `numShards` micro-batches, which are dealt out to the workers. */
type Division = Readonly<Record<'numWorkers' | 'numShards', number>>;

/** Says what it costs if some workers get fewer micro-batches than others. It returns null if all get equally many. */
export function unevenBatchWarning({ batch, data }: Recipe, { numWorkers, numShards }: Division): string | null {
  if (numShards % numWorkers === 0) return null;
  const [size, most] = [batch.global / numShards, Math.ceil(numShards / numWorkers)];
  const lostPercent = Math.max(1, Math.round(100 * (1 - numShards / (most * numWorkers))));
  // The micro-batch size stays if the user has set it, or if a resumed run keeps it although the batch divides evenly.
  const keepsSize = batch.shardSize !== null || batch.global % numWorkers === 0;
  const imagesPerClass = typeof data.sampler === 'string' ? 1 : data.sampler.K;
  const oneForEach = numWorkers * (keepsSize ? size : 1);
  let unit = oneForEach;
  while (unit % imagesPerClass !== 0) unit += oneForEach;
  const below = unit * Math.floor(batch.global / unit);
  const fitting = [below, below + unit].filter((images) => images >= 2 * imagesPerClass);
  return (
    `The batch of ${batch.global} images has ${numShards} micro-batches of ${size}, which do not divide among ${numWorkers} workers. ` +
    `The others wait for the workers that compute ${most}, which costs about ${lostPercent}% of the speed. ` +
    `${fitting.map((images) => `--batch-size=${images}`).join(' or ')} would keep all workers busy.`
  );
}

/** Batch norm costs accuracy over fewer classes than this (docs/scale/scaling.md#more-workers-and-accuracy). */
const ENOUGH_CLASSES = 16;

/** Returns a warning if the micro-batches leave batch norm too few images or classes, and otherwise null. */
export async function batchNormWarning(recipe: Recipe, { numWorkers, numShards }: Division): Promise<string | null> {
  const { batch, data } = recipe;
  const size = batchNormSize(recipe, batch.global / numShards);
  // A tiny global batch is small for batch norm however it is divided.
  if (size === null || size === batch.global || batch.global <= ENOUGH_CLASSES) return null;
  const adjacentImages = typeof data.sampler === 'string' || batch.spreadClasses === true ? 1 : data.sampler.K;
  const numClasses = Math.ceil(size / adjacentImages);
  if (numClasses >= ENOUGH_CLASSES || !(await hasBatchNorm(recipe))) return null;
  const isSmall = size < ENOUGH_CLASSES;
  const fewer = isSmall ? counted(size, 'image') : counted(numClasses, 'class', 'classes');
  const flags = [
    ...(adjacentImages > 1 ? ['--set=batch.spreadClasses=true'] : []),
    ...(isSmall ? [largerMicroBatches(recipe, numWorkers)] : []),
  ];
  const synchronise = recipe.deterministic ? '' : ', or use SyncBatchNorm with --set=model.batchNorm=synchronised';
  return (
    `Batch norm sees only ${fewer} in each of the ${numShards} micro-batches, which can cost accuracy. ` +
    `Pass ${flags.join(' ')}${synchronise}.`
  );
}

/** Returns the flags that give each micro-batch enough images, and each worker a micro-batch. */
function largerMicroBatches({ batch, data }: Recipe, numWorkers: number): string {
  let size = ENOUGH_CLASSES;
  while (batch.global % size !== 0) size += 1;
  const flag = `--set=batch.microBatchSize=${size}`;
  if (size * numWorkers <= batch.global) return flag;
  const imagesPerClass = typeof data.sampler === 'string' ? 1 : data.sampler.K;
  let larger = size * numWorkers;
  while (larger % imagesPerClass !== 0) larger += size * numWorkers;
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

/** Returns a warning if the batch is so small that the GPUs wait for communication, and otherwise null. */
export function idleGpusWarning(
  original: WrittenRecipe,
  recipe: Recipe,
  { numWorkers: numGpus, numShards }: Division,
  numNodes: number = Math.ceil(numGpus / GPUS_PER_NODE),
): string | null {
  const { batch, model, optimizer } = recipe;
  const [height, width] = model.inputShape;
  const imagesForEnoughPixels = ENOUGH_PIXELS / (height * width);
  const nextPowerOfTwo = 2 ** Math.max(1, Math.ceil(Math.log2(imagesForEnoughPixels)));
  const enoughOnOneNode = Math.min(ENOUGH_IMAGES, nextPowerOfTwo);
  // The waits for the network are about as long as those for the host, so several nodes need twice the images.
  const enough = numNodes > 1 ? 2 * enoughOnOneNode : enoughOnOneNode;
  const busiest = (Math.ceil(numShards / numGpus) * batch.global) / numShards;
  if (numGpus === 1 || busiest >= enough) return null;
  // A rate that no flag has changed belongs to the batch that the recipe was written for.
  const tunedFor = optimizer.learningRate === original.optimizer.learningRate ? original.batch.global : batch.global;
  const larger = enough * numGpus;
  const fewer = Math.floor(
    Math.max(1, batch.global / enough, Math.min(numGpus / numNodes, batch.global / enoughOnOneNode)),
  );
  return (
    `With ${numGpus} GPUs, a batch of ${batch.global} gives none of them more than ${busiest} images. ` +
    `Below about ${enough}${numNodes > 1 ? ' on several nodes' : ''}, a GPU spends much of its time waiting for the host and the network. ` +
    `Use --workers=${fewer}${numNodes > 1 && fewer <= numGpus / numNodes ? ' on one node' : ''}, or try --batch-size=${larger} ${rateFlag(recipe, larger / tunedFor)}.`
  );
}

/** SGD's best rate grows with the batch size, and Adam's with its square root. */
function rateFlag({ optimizer: { kind, learningRate } }: Recipe, ratio: number): string {
  const flag = `--lr=${Number((learningRate * (kind === 'sgd' ? ratio : Math.sqrt(ratio))).toPrecision(2))}`;
  if (ratio <= 1) return flag;
  const evidence =
    kind === 'sgd'
      ? `has been tested only on a small network, up to ${MAX_TRIED_RATIO} times its batch`
      : 'has not been tested with this optimizer';
  return `${flag} with the same warm-up and clipping. This rule for the rate ${evidence}`;
}
