import { keyedRandom, randomUse } from '@circlet/data';
import type { HeadPlan } from '../plan/head-plan.ts';

/** The class weights that one rank uses in a step of Partial FC, with the labels to match. */
export interface HeadSample {
  /** These ascending indices select among this rank's rows. */
  readonly rows: Int32Array;
  /** The index of each sample's class among the sampled rows of all ranks, or −1 for an invalid class. */
  readonly labels: Int32Array;
}

/**
 * Samples the rows for a step: all classes of the batch, and random others up to a fixed number (Partial FC, An et al.,
 * CVPR 2022, section 3.2). The result depends only on the arguments, so a repeated step draws the same rows.
 *
 * @param labels - The labels of the global batch.
 */
export function sampleHead(head: HeadPlan, rank: number, labels: Int32Array, seed: number, step: number): HeadSample {
  const { firstRow, numRows, numClasses, rowsInStep: sampleSizeByRank } = head;
  const size = sampleSizeByRank[rank] as number;
  const isPositiveRow = new Uint8Array(numRows);
  let numPositive = 0;
  for (const label of labels) {
    const row = label - firstRow;
    if (row >= 0 && row < numRows && isPositiveRow[row] === 0) {
      isPositiveRow[row] = 1;
      numPositive++;
    }
  }
  const random = keyedRandom(seed, randomUse.classSample, step, firstRow);
  const rows = new Int32Array(size);
  const sampledIndexOf = new Map<number, number>();
  let numSampled = 0;
  let numToDraw = size - numPositive;
  let numCandidates = numRows - numPositive;
  for (let row = 0; row < numRows; row++) {
    const isPositive = isPositiveRow[row] === 1;
    // In selection sampling (Knuth, TAOCP 3.4.2, algorithm S), all remaining candidates are equally likely to be drawn.
    const isDrawn = !isPositive && numToDraw > 0 && random.unit() * numCandidates < numToDraw;
    if (!isPositive) numCandidates--;
    if (isDrawn) numToDraw--;
    if (isPositive) sampledIndexOf.set(row, numSampled);
    if (isPositive || isDrawn) rows[numSampled++] = row;
  }
  const rankOffset = sampleSizeByRank.slice(0, rank).reduce((sum, count) => sum + count, 0);
  // Only the rank that holds a class needs its exact index. On other ranks, any index outside their own range will do.
  const indexOutsideThisRank = rankOffset > 0 ? 0 : rankOffset + size;
  return {
    rows,
    labels: labels.map((label) => {
      if (label < 0 || label >= numClasses) return -1;
      const index = sampledIndexOf.get(label - firstRow);
      return index === undefined ? indexOutsideThisRank : rankOffset + index;
    }),
  };
}
