import type { Dataset } from '../contract.ts';
import { indexByClass, itemsOfClass } from '../core/class-index.ts';
import { TooFewImagesError } from '../errors.ts';
import { warnOfUnknown } from '../known-options.ts';
import { keyedRandom, randomUse, shuffle } from '../random.ts';
import { classOrder } from './class-order.ts';
import {
  checkBatch,
  countWeightedItems,
  memoizeEpochs,
  type PlannedSampler,
  plannedSampler,
  SHUFFLED_PLAN,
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
  warnOfUnknown('classBalancedSampler', plan, SHUFFLED_PLAN);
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
    classOrder(turns.length, /* classesPerBatch */ 1, numPositions, keyedRandom(seed, randomUse.classOrder, epoch)),
  );
  // Each class's latest order is cached, so that a large class is shuffled once per pass over it, and not per visit.
  const orders = new Map<number, { readonly epoch: number; readonly pass: number; readonly images: Int32Array }>();
  const imagesOf = (epoch: number, classIndex: number, pass: number): Int32Array => {
    const cached = orders.get(classIndex);
    if (cached?.epoch === epoch && cached.pass === pass) return cached.images;
    const random = keyedRandom(seed, randomUse.imagesOfClass, epoch, classIndex, pass);
    const images = shuffle(itemsOfClass(byClass, classIndex).slice(), random);
    orders.set(classIndex, { epoch, pass, images });
    return images;
  };
  const imageAt = (epoch: number, position: number): number => {
    const { classIndex, turn } = turns[orderOf(epoch)[position] as number] as (typeof turns)[number];
    const numImages = itemsOfClass(byClass, classIndex).length;
    const numEarlierPermutations = Math.floor(position / turns.length);
    // Each earlier permutation has visited this class as many times as its weight.
    const visit = numEarlierPermutations * weightOfClass(plan, classIndex) + turn;
    // A class of 3 images has the visits 0 to 2 in pass 0, and after a reshuffle the visits 3 to 5 in pass 1.
    const pass = Math.floor(visit / numImages);
    return imagesOf(epoch, classIndex, pass)[visit % numImages] as number;
  };
  const notes = [
    `class-balanced: an epoch has ${stepsPerEpoch} steps of ${globalBatch} images; all ${nonEmptyClasses.length} classes are sampled ${plan.weights === undefined ? 'equally often' : 'by their weights'}`,
  ];
  return plannedSampler({ kind: 'class-balanced', ...plan }, globalBatch, stepsPerEpoch, notes, (epoch, step) =>
    Int32Array.from({ length: globalBatch }, (_, index) => imageAt(epoch, step * globalBatch + index)),
  );
}
