import { UsageError } from '@circlet/common';
import { countImages } from './choose-split.ts';
import type { Mode, Situation } from './situation.ts';

const PROBE_BATCH = 64;

/**
 * Chooses the number of classes in a batch (P), the images of each class (K), and the number of workers. The batch does
 * not depend on the GPU's memory, because a run later picks micro-batches that fit.
 *
 * @param trainSizes - The number of training images in each class.
 * @param mode - `probe` trains only a linear layer, and `quick` fine-tunes in few steps.
 * @throws UsageError if no P×K equals the batch size that the user has set (`fixed.batchSize`)
 */
export function chooseBatch(
  { numGpus, numDevices = numGpus, fixed }: Situation,
  trainSizes: Int32Array,
  mode: Mode,
): {
  readonly P: number;
  readonly K: number;
  /** The batch size without --batch-size, for which the learning rates were tuned. */
  readonly usualSize: number;
  readonly numWorkers: number;
  readonly reason: string;
} {
  const isProbe = mode === 'probe';
  // A quick run has few steps, so each should compare many classes.
  const minK = mode === 'quick' ? 2 : 4;
  const sizes = trainSizes.filter((size) => size >= 2).sort();
  const median = sizes[Math.floor(sizes.length / 2)] as number;
  // Without labels, each image counts as a class of its own.
  const numClasses = fixed.unlabeled === true ? countImages(trainSizes) : sizes.length;
  // A linear probe gets one worker, because each worker would run the frozen backbone over all images for itself.
  const numWorkers = fixed.workers ?? (isProbe ? 1 : Math.max(1, Math.min(numDevices, numClasses)));
  // On a CPU, the activations of 32 images take about 3 GB.
  const fineTuningSize = numGpus === 0 ? 32 : 64 * numWorkers;
  const targetSize = isProbe ? PROBE_BATCH : fineTuningSize;
  if (fixed.unlabeled === true) {
    const usualSize = roundDownToMultiple(Math.min(targetSize, numClasses), numWorkers);
    const P = fixed.batchSize ?? usualSize;
    return { P, K: 1, usualSize, numWorkers, reason: `Each batch has ${P} images, in shuffled order.` };
  }
  const usual = batchOfAbout(targetSize, numClasses, median, numWorkers, minK);
  const { P, K } = fixed.batchSize === undefined ? usual : batchOfExactly(fixed.batchSize, numClasses, median, minK);
  const numSingle = trainSizes.length - sizes.length;
  const singles =
    numSingle === 0 ? '' : ` Classes of one image (${numSingle}) have no positive pair, and are not trained.`;
  const reason = `Each batch has ${K} images of each of ${P} classes, and small classes are drawn as often as large ones.${singles}`;
  return { P, K, usualSize: usual.P * usual.K, numWorkers, reason };
}

interface Batch {
  readonly P: number;
  readonly K: number;
}

function batchOfAbout(size: number, numClasses: number, classSize: number, numWorkers: number, minK: number): Batch {
  // With few classes, more images of each fill the batch.
  const K = Math.min(classSize, Math.max(minK, Math.floor(size / numClasses)));
  const maxClasses = Math.min(numClasses, Math.max(2, Math.floor(size / K)));
  return { P: roundDownToMultiple(maxClasses, numWorkers), K };
}

/** Makes a count divide evenly among the workers, unless it would become 0. */
function roundDownToMultiple(count: number, numWorkers: number): number {
  return count < numWorkers ? count : count - (count % numWorkers);
}

/** Returns the P×K = `size` whose K is nearest to the one that `batchOfAbout` chooses. @throws UsageError */
function batchOfExactly(size: number, numClasses: number, classSize: number, minK: number): Batch {
  const usual = batchOfAbout(size, numClasses, classSize, 1, minK);
  const [best] = Array.from({ length: Math.min(numClasses, size) }, (_, at) => ({ P: at + 1, K: size / (at + 1) }))
    .filter(({ P, K }) => P >= 2 && K >= 2 && Number.isInteger(K))
    .sort((a, b) => Math.abs(a.K - usual.K) - Math.abs(b.K - usual.K));
  if (best !== undefined) return best;
  throw new UsageError(
    `--batch-size: a batch has equally many images of 2 to ${numClasses} classes, which cannot add up to ${size}. Try --batch-size=${usual.P * usual.K}.`,
  );
}
