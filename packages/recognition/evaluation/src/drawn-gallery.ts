import { type LabelledEmbeddings, assertOnePerEmbedding, positionsByLabel, unitEmbeddings } from './embeddings.ts';
import { EvaluationInputError } from './errors.ts';
import type { ReIdentificationScores } from './re-identification.ts';
import { type BlockOptions, forEachQuery } from './similarity.ts';
import { meanReciprocalRank, rankChances } from './single-shot.ts';
import { estimateOverClasses, MARGINS, queryTally } from './uncertainty.ts';

/**
 * Scores by VehicleID's protocol: one random image of each class forms the gallery, and all others are queries. The
 * result is the mean over all such draws, which other programs estimate from ten of them.
 *
 * @throws EvaluationInputError if no class has two images
 * @example
 * const { cmc } = await evaluateDrawnGallery({ embeddings, dimension, labels });
 * cmc[1]; // => 1
 */
export async function evaluateDrawnGallery(
  options: LabelledEmbeddings & BlockOptions & { readonly ks?: readonly number[] },
): Promise<ReIdentificationScores> {
  const { labels, ks = [1, 5, 10, 20] } = options;
  const images = unitEmbeddings(options.embeddings, options.dimension);
  assertOnePerEmbedding(labels, images.count, 'labels');
  const classes = [...positionsByLabel(labels)];
  if (classes.length === images.count) {
    throw new EvaluationInputError(
      `a drawn gallery leaves no query, because all ${images.count} classes have one image`,
    );
  }
  const tally = queryTally<string>();
  await forEachQuery(images, images, options, (query, similarities) => {
    const label = labels[query] as number;
    const positives = classes
      .flatMap(([other, members]) => (other === label ? members : []))
      .filter((at) => at !== query);
    if (positives.length === 0) return;
    const others = classes.filter(([other]) => other !== label).map(([, members]) => members);
    const chances = rankChances(similarities, positives, others, Math.max(1, ...ks));
    // With one match, the average precision and the inverse negative penalty are both 1 / rank.
    const map = meanReciprocalRank(similarities, positives, others);
    tally.add(label, {
      ...Object.fromEntries(ks.map((k) => [`cmc${k}`, chances.subarray(0, k).reduce((sum, chance) => sum + chance)])),
      map,
      mapTrapezoid: (map + (chances[0] as number)) / 2,
      minp: map,
    });
  });
  // Of a class's n images, each draw has n − 1 as queries.
  const estimate = (metric: string) => {
    const { counts, sums } = tally.byClass(metric);
    const scaled = sums.map((total, at) => total * (1 - 1 / (counts[at] as number)));
    return estimateOverClasses({ counts: counts.map((count) => count - 1), sums: scaled });
  };
  const metrics = [...ks.map((k) => `cmc${k}`), 'map', 'mapTrapezoid', 'minp'];
  return {
    protocol: 're-identification',
    cmc: Object.fromEntries(ks.map((k) => [k, estimate(`cmc${k}`).mean])),
    map: estimate('map').mean,
    mapTrapezoid: estimate('mapTrapezoid').mean,
    minp: estimate('minp').mean,
    margins: Object.fromEntries(metrics.map((metric) => [metric, estimate(metric).margin])),
    numValidQueries: images.count - classes.length,
    numSkippedQueries: 0,
    numZeroEmbeddings: images.numZero,
    conventions: {
      similarity: 'cosine; zero embeddings have similarity 0 to all',
      query: 'one image of each class is the gallery, and the others are queries; mean over all draws',
      ties: 'by gallery index, lowest first',
      margins: MARGINS,
    },
  };
}
