import type { Recipe, WrittenRecipe } from '@circlet/recipe';

/** A GPU is assumed to wait for the host's kernel launches with fewer images than this, unless they are large. */
const ENOUGH_IMAGES = 64;
const ENOUGH_PIXELS = ENOUGH_IMAGES * 112 * 112;

/** Suggests a learning rate if `--batch-size` has changed the batch a lot but not the rate, and otherwise returns null. */
export function unscaledRateAdvice(written: WrittenRecipe, recipe: Recipe): string | null {
  const { batch, optimizer } = recipe;
  const ratio = batch.global / written.batch.global;
  if (optimizer.learningRate !== written.optimizer.learningRate || (ratio > 0.5 && ratio < 2)) return null;
  return (
    `--batch-size keeps the learning rate ${optimizer.learningRate}, which the recipe sets for ${written.batch.global} images. ` +
    `For ${batch.global}, try --lr=${scaledRate(recipe, ratio)}.`
  );
}

/** Returns a warning if the batch is so small that more GPUs only add communication, and otherwise null. */
export function idleGpusWarning(written: WrittenRecipe, recipe: Recipe, numGpus: number): string | null {
  const { batch, model, optimizer } = recipe;
  const [height, width] = model.inputShape;
  const imagesForEnoughPixels = ENOUGH_PIXELS / (height * width);
  const nextPowerOfTwo = 2 ** Math.max(1, Math.ceil(Math.log2(imagesForEnoughPixels)));
  const enough = Math.min(ENOUGH_IMAGES, nextPowerOfTwo);
  if (numGpus === 1 || batch.global >= enough * numGpus) return null;
  // A rate that no flag has changed belongs to the batch that the recipe was written for.
  const tunedFor = optimizer.learningRate === written.optimizer.learningRate ? written.batch.global : batch.global;
  const larger = enough * numGpus;
  return (
    `With ${numGpus} GPUs, a batch of ${batch.global} leaves each only ${Math.floor(batch.global / numGpus)} images. ` +
    `Below about ${enough}, a GPU mostly waits for the host and the network, so fewer GPUs may be as fast. ` +
    `Use --workers=${Math.max(1, Math.floor(batch.global / enough))}, or try --batch-size=${larger} --lr=${scaledRate(recipe, larger / tunedFor)}.`
  );
}

/** SGD's best rate grows with the batch size, and Adam's with its square root. */
function scaledRate({ optimizer: { kind, learningRate } }: Recipe, ratio: number): number {
  return Number((learningRate * (kind === 'sgd' ? ratio : Math.sqrt(ratio))).toPrecision(2));
}
