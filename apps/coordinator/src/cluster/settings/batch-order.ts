import { isPairLevel, isPluginLoss, type Recipe, type WrittenRecipe } from '@circlet/recipe';
import { batchNormSize, type SavedRun } from './resume-changes.ts';

/**
 * Decides `batch.spreadClasses` and `batch.shuffle` if the recipe leaves them out. The plugins' losses must be resolved.
 *
 * @param resumed - The stored recipe of a resumed run, which keeps its order.
 */
export function withBatchOrder<R extends WrittenRecipe>(recipe: R, resumed: Recipe | null): R {
  const { batch, data, losses } = recipe;
  if (typeof data.sampler === 'string') return recipe;
  // A class-level loss sees only its own micro-batch, so a plugin's could not get a class's images side by side.
  const needsWholeClasses = losses.some((loss) => isPluginLoss(loss) && !isPairLevel(loss));
  const keepsOrder = resumed !== null && typeof resumed.data.sampler !== 'string';
  const spreadClasses = keepsOrder ? resumed.batch.spreadClasses === true : !needsWholeClasses;
  const keepsPattern = resumed !== null && drawsInPattern(resumed.data);
  const shuffle = resumed?.batch.shuffle ?? (drawsInPattern(data) && !keepsPattern);
  const decided = {
    ...(batch.spreadClasses === undefined && spreadClasses && { spreadClasses }),
    ...(batch.shuffle === undefined && shuffle && { shuffle }),
  };
  return { ...recipe, batch: { ...batch, ...decided } };
}

/** Tells whether the sampler draws a batch in an order that depends on the images' cameras or classes. */
function drawsInPattern({ sampler, weight, more = [] }: WrittenRecipe['data']): boolean {
  if (typeof sampler === 'string') return false;
  const isWeighted = [{ weight }, ...more].some((set) => (set.weight ?? 1) > 1);
  return sampler.cameras === true || sampler.everyImage === true || isWeighted;
}

/** Warns if batch norm gets, or got before the resume, micro-batches that are sorted by camera. */
export function cameraOrderWarning(recipe: Recipe, numMicroBatches: number, saved: SavedRun | null): string | null {
  const isSorted = sortsByCamera(recipe, recipe.batch.global / numMicroBatches);
  const wasSorted = saved !== null && sortsByCamera(saved.trainedRecipe, saved.microBatchSize);
  if (!isSorted && !wasSorted) return null;
  return [
    `This run’s micro-batches ${isSorted ? 'are' : 'were'} sorted by camera. Batch norm then hides the cameras’ differences in training, so the model may fail across cameras although its loss looks good.`,
    ...(wasSorted ? ['Train again from the beginning, in a new folder.'] : []),
    ...(isSorted
      ? [`To mix the cameras in this run, pass --set=batch.shuffle=true${saved === null ? '' : ' with --resume'}.`]
      : []),
  ].join(' ');
}

function sortsByCamera(recipe: Recipe, microBatchSize: number | null): boolean {
  const { batch, data } = recipe;
  if (typeof data.sampler === 'string' || data.sampler.cameras !== true || batch.shuffle === true) return false;
  const size = batchNormSize(recipe, microBatchSize) ?? batch.global;
  return batch.spreadClasses === true ? size < batch.global : size % data.sampler.K !== 0;
}
