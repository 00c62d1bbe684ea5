import { EvaluationInputError } from './errors.ts';

/**
 * Returns the raw-pixel baseline to compare a model with: each image minus the mean image, as an embedding.
 *
 * @param images - The pixels of `count` images of equal size, concatenated.
 * @example
 * const baseline = rawPixelEmbeddings(Uint8Array.of(0, 10, 20, 30), 2);
 */
export function rawPixelEmbeddings(images: Uint8Array, count: number): Float32Array {
  const dimension = images.length / count;
  if (!Number.isInteger(dimension) || dimension < 1) {
    throw new EvaluationInputError(`${images.length} bytes cannot be split into ${count} images of equal size`);
  }
  const mean = new Float64Array(dimension);
  for (let start = 0; start < images.length; start += dimension) {
    for (let d = 0; d < dimension; d += 1) mean[d] = (mean[d] as number) + (images[start + d] as number) / count;
  }
  const embeddings = new Float32Array(images.length);
  for (let start = 0; start < images.length; start += dimension) {
    for (let d = 0; d < dimension; d += 1) embeddings[start + d] = (images[start + d] as number) - (mean[d] as number);
  }
  return embeddings;
}
