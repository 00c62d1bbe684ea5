import type { Group } from '@circlet/collective';
import type { ImageBatch } from '@circlet/data';
import { HEAD } from '../plan/model.ts';
import type { HeldTensor, StateTensor, Trainer } from '../trainer.ts';

/** The images whose embeddings are averaged. They must be the same on all ranks. */
export interface HeadImages {
  /** The images' indices in a random order, so that every batch has the statistics of the whole data set. */
  readonly items: Int32Array;
  /** The class of each image. */
  readonly labels: Int32Array;
  readonly numClasses: number;
  load(items: Int32Array): Promise<ImageBatch>;
}

interface Progress {
  readonly signal?: AbortSignal;
  /** Receives the fraction of the images that is done. */
  readonly onShare?: (share: number) => void;
}

const BATCH_SIZE = 64;
/** The std of random class weights. New rows get their norm, to keep the logits' scale and effective learning rate. */
const RANDOM_STD = 0.01;

/**
 * Initializes each class's weights with the direction of the mean of its images' unit embeddings. Every rank must call
 * it.
 *
 * The ranks take turns to embed whole batches, and every rank adds the gathered embeddings in the order of `items`. So
 * the bits depend neither on the world size nor on whether the head is sharded. A class with sub-centers divides its
 * images among them. A row without a readable image stays random.
 */
export async function initializeHeadFromEmbeddings(
  trainer: Trainer,
  group: Group,
  images: HeadImages,
  { signal, onShare: onProgress }: Progress = {},
): Promise<void> {
  const { items, labels, numClasses } = images;
  const head = await readHead(trainer);
  const [numRows, dimension] = head.shape as [number, number];
  // If the class weights are sharded over the ranks, `part` says which rows this rank holds.
  const { firstRow = 0, rowsPerClass = numRows / numClasses } = head.part ?? {};
  // Shapes: R = this rank's rows of the head, N = gathered images, B = batch size, D = embedding dimension.
  const sums_RD = new Float32Array(numRows * dimension);
  const numSeen = new Int32Array(numClasses);

  for (let begin = 0; begin < items.length; begin += group.size * BATCH_SIZE) {
    signal?.throwIfAborted();
    const starts = Array.from({ length: group.size }, (_, rank) => begin + rank * BATCH_SIZE);
    const counts = starts.map((start) => Math.min(BATCH_SIZE, Math.max(0, items.length - start)) * dimension);
    const local = new Float32Array(counts[group.rank] as number);
    if (local.length > 0) await embedBatch(trainer, images, starts[group.rank] as number, local);
    const all_ND = await group.allGather(local, counts, { name: 'class means', ...(signal && { signal }) });
    labels.subarray(begin, begin + group.size * BATCH_SIZE).forEach((label, index) => {
      const seen = numSeen[label] as number;
      numSeen[label] = seen + 1;
      // A class's images go to its sub-centers round-robin. A row outside the range belongs to another rank.
      const row = label * rowsPerClass + (seen % rowsPerClass) - firstRow;
      if (row < 0 || row >= numRows) return;
      const sum = rowOf(sums_RD, row, dimension);
      rowOf(all_ND, index, dimension).forEach((value, d) => (sum[d] = (sum[d] as number) + value));
    });
    onProgress?.(Math.min(1, (begin + group.size * BATCH_SIZE) / items.length));
  }

  for (let row = 0; row < numRows; row++) {
    const sum = rowOf(sums_RD, row, dimension);
    const hasDirection = rescale(sum, RANDOM_STD * Math.sqrt(dimension));
    if (!hasDirection) sum.set(rowOf(head.values, row, dimension));
  }
  // The head's moving average (EMA), if there is one, starts from the same values.
  trainer.loadWeights(new Map([[HEAD, { ...head, values: sums_RD }]]));
}

/** Copies the class weights to the host, without their optimizer state. */
async function readHead(trainer: Trainer): Promise<StateTensor> {
  using held = trainer.hold();
  const { shape, part, read } = held.tensors.get(HEAD) as HeldTensor;
  return { shape, values: await read(), ...(part && { part }) };
}

/** Fills `output` with unit embeddings, or zeros for corrupt images. The first images pad the last batch. */
async function embedBatch(trainer: Trainer, images: HeadImages, start: number, output: Float32Array): Promise<void> {
  const { items } = images;
  const requested = new Int32Array(BATCH_SIZE).map((_, index) => items[(start + index) % items.length] as number);
  const batch = await images.load(requested);
  const embeddings_BD = await trainer.embedInTrainingMode(batch.images, BATCH_SIZE);
  const dimension = embeddings_BD.length / BATCH_SIZE;
  for (let index = 0; index < output.length / dimension; index++) {
    const embedding = rowOf(embeddings_BD, index, dimension);
    // The loader replaces a corrupt image with another one, which must not count for this class.
    if (batch.items[index] !== requested[index]) continue;
    const hasDirection = rescale(embedding, 1);
    if (hasDirection) output.set(embedding, index * dimension);
  }
}

function rowOf(matrix: Float32Array, row: number, dimension: number): Float32Array {
  return matrix.subarray(row * dimension, (row + 1) * dimension);
}

/** Scales a vector to a length in place. Returns false if it has no direction. */
function rescale(vector: Float32Array, length: number): boolean {
  const norm = Math.sqrt(vector.reduce((sum, value) => sum + value * value, 0));
  if (!(norm > 0 && Number.isFinite(norm))) return false;
  vector.forEach((value, d) => (vector[d] = (value * length) / norm));
  return true;
}
