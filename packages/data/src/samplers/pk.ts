import type { Dataset } from '../contract.ts';
import { indexByClass, itemsOfClass } from '../core/class-index.ts';
import { OneImagePerClassError, TooFewClassesError } from '../errors.ts';
import { warnOfUnknown } from '../known-options.ts';
import { arange, keyedRandom, randomUse, shuffle } from '../random.ts';
import { acrossSources, sourcesOf } from './across-sources.ts';
import { classOrder, maxSteps, proportionalOrder, type Visits } from './class-order.ts';
import {
  checkBatch,
  memoizeEpochs,
  PK_PLAN,
  type PkPlan,
  type PlannedSampler,
  plannedSampler,
  weightOfClass,
} from './plan.ts';

/**
 * Creates a sampler with P classes of K images each in every global batch (Hermans et al., 2017), so that pair-level
 * losses find positives. A class's images are adjacent, so a micro-batch holds whole classes if K divides `shardSize`.
 * With `spreadClasses`, they are P places apart instead.
 *
 * - A visit is one appearance of a class in a batch. A pass over the class's n shuffled images takes ⌊n/K⌋ visits and
 * drops n mod K images. If n < K, each image appears ⌊K/n⌋ or ⌈K/n⌉ times in a visit.
 * - The P classes of a batch are distinct, and all classes are visited equally often, give or take one (`classOrder`).
 * - With `everyImage`, an epoch is one pass over every class instead, as in reid-strong-baseline (`proportionalOrder`).
 * - With `acrossSources`, a visit's images come from as many cameras as possible, so that re-identification embeddings
 * do not learn to tell cameras apart.
 * - `weights` multiply a class's visits, but it appears at most once in a batch.
 * - Classes with one image have no positive pair. They are left out and counted in `notes`.
 *
 * @throws DataOptionsError, BatchNotDivisibleError, OneImagePerClassError, TooFewClassesError
 */
export function pkSampler(dataset: Pick<Dataset, 'name' | 'classes' | 'items'>, plan: PkPlan): PlannedSampler {
  warnOfUnknown('pkSampler', plan, PK_PLAN);
  const { seed, classesPerBatch, imagesPerClass, shardSize } = plan;
  const globalBatch = classesPerBatch * imagesPerClass;
  const numImages = dataset.items.length;
  const defaultSteps = plan.stepsPerEpoch ?? Math.max(1, Math.floor(numImages / globalBatch));
  checkBatch({ classesPerBatch, imagesPerClass, shardSize, stepsPerEpoch: defaultSteps }, seed, globalBatch, shardSize);

  const byClass = indexByClass(dataset);
  const usable = arange(dataset.classes.length).filter((c) => itemsOfClass(byClass, c).length >= 2);
  if (usable.length === 0) throw new OneImagePerClassError(dataset.name, dataset.classes.length);
  if (usable.length < classesPerBatch) {
    throw new TooFewClassesError(`sampler: P×K batches of ${dataset.name}`, classesPerBatch, usable.length);
  }
  const sources = plan.acrossSources === true ? sourcesOf(dataset) : null;
  // Without `everyImage`, every class counts as one of the mean size.
  const sizeOf = (c: number): number =>
    plan.everyImage === true ? itemsOfClass(byClass, c).length : numImages / usable.length;
  const hasEqualVisits = plan.everyImage !== true && plan.weights === undefined;
  const visitsPerEpoch = (c: number): number => weightOfClass(plan, c) * visitsPerPass(sizeOf(c), imagesPerClass);
  const unequalVisitCounts = hasEqualVisits ? null : usable.map(visitsPerEpoch);
  const stepsPerEpoch = unequalVisitCounts === null ? defaultSteps : maxSteps(unequalVisitCounts, classesPerBatch);
  const orderOf = memoizeEpochs((epoch): Visits => {
    const random = keyedRandom(seed, randomUse.classOrder, epoch);
    if (unequalVisitCounts !== null)
      return proportionalOrder(unequalVisitCounts, classesPerBatch, stepsPerEpoch, random);
    const classes = classOrder(usable.length, classesPerBatch, stepsPerEpoch, random);
    // The order concatenates permutations of the classes, so a class's n-th visit lies in the n-th permutation.
    return { classes, visits: classes.map((_, orderIndex) => Math.floor(orderIndex / usable.length)) };
  });
  /** Returns the K images of a class's `visit`-th visit in an epoch. */
  const imagesOfVisit = (classIndex: number, visit: number, epoch: number): Int32Array => {
    const images = itemsOfClass(byClass, classIndex).slice();
    const numVisitsInPass = visitsPerPass(images.length, imagesPerClass);
    const pass = Math.floor(visit / numVisitsInPass);
    const from = (visit % numVisitsInPass) * imagesPerClass;
    shuffle(images, keyedRandom(seed, randomUse.imagesOfClass, epoch, classIndex, pass));
    const order = sources === null ? images : acrossSources(images, sources, imagesPerClass);
    return Int32Array.from({ length: imagesPerClass }, (_, k) => order[(from + k) % order.length] as number);
  };
  // `acrossSources` puts the most frequent camera first, and `proportionalOrder` gives a class one place for an epoch.
  const hasPattern = sources !== null || !hasEqualVisits;
  const { shuffleBatch = hasPattern, ...otherOptions } = plan;
  const globalBatchOf = (epoch: number, step: number): Int32Array => {
    const batch = new Int32Array(globalBatch);
    const { classes: indicesInUsable, visits } = orderOf(epoch);
    const random = keyedRandom(seed, randomUse.batchOrder, epoch, step);
    const arranged = (values: Int32Array): Int32Array => (shuffleBatch ? shuffle(values, random) : values);
    for (const [p, column] of arranged(arange(classesPerBatch)).entries()) {
      const orderIndex = step * classesPerBatch + column;
      const classIndex = usable[indicesInUsable[orderIndex] as number] as number;
      arranged(imagesOfVisit(classIndex, visits[orderIndex] as number, epoch)).forEach((image, k) => {
        batch[plan.spreadClasses === true ? k * classesPerBatch + p : p * imagesPerClass + k] = image;
      });
    }
    return batch;
  };
  const numShown = (): number =>
    usable.reduce(
      (sum, c) => sum + Math.min(sizeOf(c), imagesPerClass * Math.min(visitsPerEpoch(c), stepsPerEpoch)),
      0,
    );
  const leftOut = dataset.classes.length - usable.length;
  const note =
    `P×K: an epoch has ${stepsPerEpoch} steps of ${classesPerBatch} classes × ${imagesPerClass} images${sources === null ? '' : ' of different sources'}` +
    (plan.everyImage === true
      ? `; classes are sampled in proportion to their size, and an epoch shows at most ${numShown()} of the ${numImages} images`
      : '') +
    (leftOut > 0 ? `; ${leftOut} classes with fewer than 2 images are left out` : '');
  const savedPlan = { ...otherOptions, stepsPerEpoch, ...((hasPattern || shuffleBatch) && { shuffleBatch }) };
  return plannedSampler({ kind: 'pk', ...savedPlan }, globalBatch, stepsPerEpoch, [note], globalBatchOf);
}

function visitsPerPass(numImages: number, imagesPerClass: number): number {
  return Math.max(1, Math.floor(numImages / imagesPerClass));
}
