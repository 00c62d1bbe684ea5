import type { Dataset } from '../contract.ts';
import { indexByClass, itemsOfClass } from '../core/class-index.ts';
import { TooFewImagesError } from '../errors.ts';
import { keyedRandom, randomUse, shuffle } from '../random.ts';
import { classOrder } from './class-order.ts';
import {
  checkBatch,
  countWeightedItems,
  type PlannedSampler,
  plannedSampler,
  memoizeEpochs,
  type ShuffledPlan,
  weightOfClass,
} from './plan.ts';

/**
 * Creates a sampler that draws all classes equally often, for long-tailed data. It cycles through random permutations
 * of the classes. Each visit takes the class's next image, and a class is reshuffled once all its images are taken.
 *
 * An epoch has as many steps as with the shuffled sampler. Small classes repeat their images, and large classes
 * contribute a different subset in each epoch. `shardSize` is the micro-batch size.
 *
 * @throws DataOptionsError, BatchNotDivisibleError, TooFewImagesError
 */
export function classBalancedSampler(
  dataset: Pick<Dataset, 'name' | 'classes' | 'items'>,
  plan: ShuffledPlan,
): PlannedSampler {
  const { seed, globalBatch, shardSize } = plan;
  checkBatch({ globalBatch, shardSize }, seed, globalBatch, shardSize);
  const stepsPerEpoch = Math.floor(countWeightedItems(dataset, plan) / globalBatch);
  if (stepsPerEpoch === 0) throw new TooFewImagesError(dataset.name, globalBatch, dataset.items.length);
  const byClass = indexByClass(dataset);
  const nonEmptyClasses = [...dataset.classes.keys()].filter((index) => itemsOfClass(byClass, index).length > 0);
  // A class of weight w appears w times in each permutation, and `turn` numbers those appearances.
  const turns = nonEmptyClasses.flatMap((classIndex) =>
    Array.from({ length: weightOfClass(plan, classIndex) }, (_, turn) => ({ classIndex, turn })),
  );
  const numPositions = stepsPerEpoch * globalBatch;
  const orderOf = memoizeEpochs((epoch) =>
    classOrder(turns.length, 1, numPositions, keyedRandom(seed, randomUse.classOrder, epoch)),
  );
  // Each class's latest order is cached, so that a large class is shuffled once per pass over it, and not per visit.
  const orders = new Map<number, { readonly epoch: number; readonly round: number; readonly images: Int32Array }>();
  const imagesOf = (epoch: number, classIndex: number, round: number): Int32Array => {
    const cached = orders.get(classIndex);
    if (cached?.epoch === epoch && cached.round === round) return cached.images;
    const random = keyedRandom(seed, randomUse.imagesOfClass, epoch, classIndex, round);
    const images = shuffle(itemsOfClass(byClass, classIndex).slice(), random);
    orders.set(classIndex, { epoch, round, images });
    return images;
  };
  const imageAt = (epoch: number, position: number): number => {
    const { classIndex, turn } = turns[orderOf(epoch)[position] as number] as (typeof turns)[number];
    const numImages = itemsOfClass(byClass, classIndex).length;
    // `position` is the sample's index in the epoch.
    const visit = Math.floor(position / turns.length) * weightOfClass(plan, classIndex) + turn;
    return imagesOf(epoch, classIndex, Math.floor(visit / numImages))[visit % numImages] as number;
  };
  const notes = [
    `class-balanced: an epoch has ${stepsPerEpoch} steps of ${globalBatch} images; all ${nonEmptyClasses.length} classes are sampled ${plan.weights === undefined ? 'equally often' : 'by their weights'}`,
  ];
  return plannedSampler({ kind: 'class-balanced', ...plan }, globalBatch, stepsPerEpoch, notes, (epoch, step) =>
    Int32Array.from({ length: globalBatch }, (_, index) => imageAt(epoch, step * globalBatch + index)),
  );
}
