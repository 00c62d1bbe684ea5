import { type LabelledEmbeddings, assertOnePerEmbedding, unitEmbeddings } from './embeddings.ts';
import { EvaluationInputError } from './errors.ts';
import { positiveRanks } from './positive-ranks.ts';
import { type BlockOptions, forEachQuery } from './similarity.ts';

// A template is the pooled embedding of several images of one person (subject). A probe is a query template, and its
// mate is the gallery's template of the same subject.

export interface IdentificationOptions extends BlockOptions {
  /** The templates to identify. Every label must occur in the gallery. */
  readonly probes: LabelledEmbeddings;
  /** One template of each subject. */
  readonly gallery: LabelledEmbeddings;
  /** The values of K for rank-K identification rates. Default: 1, 5 and 10. */
  readonly ks?: readonly number[];
  /** False positive identification rates, above 0 and at most 1. Default 0.01 and 0.1. */
  readonly fpirs?: readonly number[];
}

/** The true positive identification rate (TPIR) at one false positive identification rate (FPIR). */
export interface TpirAtFpir {
  readonly fpir: number;
  /** The fraction of probes whose mate scores above the threshold. */
  readonly tpir: number;
  readonly threshold: number;
}

export interface IdentificationScores {
  readonly protocol: 'identification';
  /** The fraction of probes whose mate is in the top K, by K. */
  readonly rank: Readonly<Record<number, number>>;
  readonly tpirAtFpir: readonly TpirAtFpir[];
  readonly numProbes: number;
  readonly numSubjects: number;
  readonly numZeroEmbeddings: number;
  readonly conventions: Readonly<Record<string, string>>;
}

/**
 * Computes 1:N identification metrics for IJB-B and IJB-C, like InsightFace's ijb_1n.py. Every probe has one mate in the gallery.
 * With P probes, the threshold for a false positive identification rate f is the ⌈f·P⌉-th highest non-mate similarity.
 *
 * @throws EvaluationInputError unless the gallery has several subjects, and exactly one template of each probe's subject
 * @example
 * const gallery = { embeddings: Float32Array.of(1, 0, 0, 1), dimension, labels: [0, 1] };
 * const { rank } = await evaluateIdentification({ probes: { embeddings, dimension, labels }, gallery });
 * rank[1]; // => 1
 */
export async function evaluateIdentification(options: IdentificationOptions): Promise<IdentificationScores> {
  const { ks = [1, 5, 10], fpirs = [0.01, 0.1] } = options;
  const probes = unitEmbeddings(options.probes.embeddings, options.probes.dimension, 'probe');
  const gallery = unitEmbeddings(options.gallery.embeddings, options.gallery.dimension, 'gallery template');
  assertOnePerEmbedding(options.probes.labels, probes.count, 'probe subjects');
  assertOnePerEmbedding(options.gallery.labels, gallery.count, 'gallery subjects');
  const wrong = fpirs.find((fpir) => !(fpir > 0 && fpir <= 1));
  if (wrong !== undefined) throw new EvaluationInputError(`fpirs must be above 0 and at most 1, got ${wrong}`);
  const mates = matesOf(options.probes.labels, options.gallery.labels);
  const thresholdRanks = fpirs.map((fpir) => Math.ceil(fpir * probes.count));
  const topNonMates = topK(Math.max(1, ...thresholdRanks));
  const mateSimilarities = new Float64Array(probes.count);
  const ranks = new Float64Array(probes.count);
  const scratch = new Uint8Array(gallery.count);
  await forEachQuery(probes, gallery, options, (probe, similarities) => {
    const mate = mates[probe] as number;
    mateSimilarities[probe] = similarities[mate] as number;
    // Ranks count from 1. The empty list says that no gallery entry is ignored.
    ranks[probe] = positiveRanks(similarities, [mate], [], scratch)[0] as number;
    similarities.forEach((similarity, index) => {
      if (index !== mate) topNonMates.add(similarity);
    });
  });
  const nonMateScores = topNonMates.values();
  const fraction = (values: Float64Array, isCounted: (value: number) => boolean): number =>
    values.reduce((count, value) => count + Number(isCounted(value)), 0) / probes.count;
  return {
    protocol: 'identification',
    rank: Object.fromEntries(ks.map((k) => [k, fraction(ranks, (rank) => rank <= k)])),
    tpirAtFpir: fpirs.map((fpir, index) => {
      const threshold = nonMateScores[(thresholdRanks[index] as number) - 1] as number;
      return { fpir, tpir: fraction(mateSimilarities, (similarity) => similarity > threshold), threshold };
    }),
    numProbes: probes.count,
    numSubjects: gallery.count,
    numZeroEmbeddings: probes.numZero + gallery.numZero,
    conventions: {
      similarity: 'cosine; zero embeddings have similarity 0 to all',
      ties: 'by gallery index, lowest first',
      tpirAtFpir: 'mates above the ⌈fpir · probes⌉-th highest similarity of all other pairs',
    },
  };
}

/** Returns the gallery index of each probe's subject. */
function matesOf(probes: ArrayLike<number>, gallery: ArrayLike<number>): Int32Array {
  const indexOfSubject = new Map<number, number>();
  for (let index = 0; index < gallery.length; index += 1) {
    const subject = gallery[index] as number;
    if (indexOfSubject.has(subject)) {
      throw new EvaluationInputError(`subject ${subject} has several templates in the gallery, expected one`);
    }
    indexOfSubject.set(subject, index);
  }
  if (probes.length === 0 || indexOfSubject.size < 2) {
    throw new EvaluationInputError(
      `identification needs probes and at least 2 subjects, got ${probes.length} and ${indexOfSubject.size}`,
    );
  }
  return Int32Array.from(probes, (subject, probe) => {
    const index = indexOfSubject.get(subject);
    if (index !== undefined) return index;
    throw new EvaluationInputError(`probe ${probe} shows subject ${subject}, who is not in the gallery`);
  });
}

/** Keeps the `count` highest values of a stream, in a buffer of twice that size. */
function topK(count: number): { add(value: number): void; values(): Float32Array } {
  const kept = new Float32Array(2 * count);
  let [length, lowest] = [0, -Infinity];
  const sortAndTruncate = (): void => {
    kept.subarray(0, length).sort().reverse();
    length = Math.min(length, count);
  };
  return {
    add(value) {
      if (value <= lowest) return;
      kept[length] = value;
      length += 1;
      if (length < kept.length) return;
      sortAndTruncate();
      lowest = kept[count - 1] as number;
    },
    values() {
      sortAndTruncate();
      return kept.subarray(0, length);
    },
  };
}
