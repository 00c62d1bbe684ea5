import { assertOnePerEmbedding, type LabelledEmbeddings, positionsByLabel, unitEmbeddings } from './embeddings.ts';
import { type BlockOptions, forEachQuery } from './similarity.ts';

// Shapes: C = classes, D = dimensions.

/** An embedding that is nearer to another class than to its own. */
export interface DoubtfulLabel {
  readonly row: number;
  /** The label of the nearest other class. */
  readonly suggestedLabel: number;
  /** The cosine to the centroid of the other embeddings of its own class. */
  readonly ownSimilarity: number;
  /** The cosine to the centroid of the suggested class. */
  readonly suggestedSimilarity: number;
}

/**
 * Finds the embeddings whose label is most likely wrong, the most doubtful first. It compares each with every class's
 * centroid, so its time grows with embeddings × classes. An embedding that is alone in its class is not judged.
 *
 * @example
 * await findWrongLabels({ embeddings, dimension, labels }); // => []
 */
export async function findWrongLabels(options: LabelledEmbeddings & BlockOptions): Promise<DoubtfulLabel[]> {
  const { dimension, labels } = options;
  const unit = unitEmbeddings(options.embeddings, dimension);
  assertOnePerEmbedding(labels, unit.count, 'labels');
  const classes = [...positionsByLabel(labels)].map(([label, rows]) => ({ label, rows }));
  const sums_CD = new Float32Array(classes.length * dimension);
  const classOfRow = new Int32Array(unit.count);
  const lengths_C = classes.map(({ rows }, index) => {
    const sum_D = sums_CD.subarray(index * dimension, (index + 1) * dimension);
    for (const row of rows) {
      classOfRow[row] = index;
      sum_D.forEach((sum, d) => (sum_D[d] = sum + (unit.values[row * dimension + d] as number)));
    }
    return Math.hypot(...sum_D);
  });
  const doubtful: DoubtfulLabel[] = [];
  const centroids = unitEmbeddings(sums_CD, dimension);
  await forEachQuery(unit, centroids, options, (row, cosines_C) => {
    const own = classOfRow[row] as number;
    if (classes[own]?.rows.length === 1) return;
    const ownSimilarity = leaveOneOutCosine(cosines_C[own] as number, lengths_C[own] as number);
    let [nearest, suggestedSimilarity] = [own, ownSimilarity];
    cosines_C.forEach((cosine, index) => {
      if (index !== own && cosine > suggestedSimilarity) [nearest, suggestedSimilarity] = [index, cosine];
    });
    if (nearest === own) return;
    doubtful.push({ row, suggestedLabel: classes[nearest]?.label as number, ownSimilarity, suggestedSimilarity });
  });
  const doubt = (label: DoubtfulLabel): number => label.suggestedSimilarity - label.ownSimilarity;
  return doubtful.sort((a, b) => doubt(b) - doubt(a));
}

/** For a unit vector x and the sum s of its class, this is cos(x, s − x) = (x·s − 1) / √(|s|² − 2 x·s + 1). */
function leaveOneOutCosine(cosineToSum: number, sumLength: number): number {
  const product = cosineToSum * sumLength;
  return (product - 1) / Math.sqrt(sumLength ** 2 - 2 * product + 1);
}
