import {
  type LabelledEmbeddings,
  assertOnePerEmbedding,
  positionsByLabel,
  rowProduct,
  type UnitEmbeddings,
  unitEmbeddings,
} from './embeddings.ts';
import { EvaluationInputError } from './errors.ts';
import { scoreCounter } from './score-histogram.ts';
import { type BlockOptions, forEachQuery } from './similarity.ts';

// This file counts for the MegaFace protocol, in which a probe (query) must find its mate, another image of its class,
// among up to a million distractors (images of other classes). An impostor pair is a probe with a distractor.
// Shapes: P = probes, D = dimensions, M = ordered (probe, mate) pairs, S = gallery sizes.

/** A contiguous range of positions among all distractors. */
export interface DistractorRange {
  readonly first: number;
  readonly count: number;
}

/** The result of comparing the probes with some distractors. It is plain data, so each worker can count a range. */
export interface DistractorCounts {
  /** The gallery sizes, in ascending order. A gallery of size n holds the first n distractors. */
  readonly sizes: readonly number[];
  /** For each of M (probe, mate) pairs and S gallery sizes, the number of distractors that rank before the mate. */
  readonly ahead_MS: Uint32Array;
  /** The histogram of the scores of all (probe, distractor) pairs. */
  readonly impostors: Float64Array;
  /** The distractors that were counted. */
  readonly ranges: readonly DistractorRange[];
  /** The number of distractors whose embedding is all zeros. */
  readonly numZero: number;
}

/** One block of distractors, which are compared together. */
export interface DistractorBlock {
  /** [rows, D], row-major. */
  readonly embeddings: Float32Array;
  /** The ascending position of each row among all distractors, if some are skipped. By default the positions are consecutive. */
  readonly positions?: ArrayLike<number>;
}

export interface CountDistractorsOptions extends BlockOptions {
  readonly probes: LabelledEmbeddings;
  /** The blocks of distractors. Only one is in memory at a time. */
  readonly distractors: AsyncIterable<DistractorBlock> | Iterable<DistractorBlock>;
  /** The position of the first of them among all distractors. Default: 0. */
  readonly first?: number;
  /** The gallery sizes to evaluate. The largest must be the total number of distractors. */
  readonly sizes: readonly number[];
}

/**
 * Compares all probes with a range of distractors, for {@link evaluateDistractors}. A distractor that ties with the mate ranks
 * before it.
 *
 * It keeps the probes, one block of distractors, one block of similarities and the counts in memory. The counts take 32 MiB, plus
 * four bytes per probe pair and gallery size.
 *
 * @throws EvaluationInputError, EmbeddingNotFiniteError with the position among all distractors
 * @example
 * const probes = { embeddings, dimension, labels };
 * const counts = await countDistractors({ probes, distractors: [{ embeddings: Float32Array.of(0, -1) }], sizes: [1] });
 */
export async function countDistractors(options: CountDistractorsOptions): Promise<DistractorCounts> {
  const { first = 0, distractors, ...blockOptions } = options;
  const sizes = sizesOf(options.sizes);
  const probes = probesOf(options.probes);
  const ahead_MS = new Uint32Array(probes.numPairs * sizes.length);
  const impostors = scoreCounter();
  const { dimension } = probes.unit;
  let [nextPosition, numZero] = [first, 0];
  for await (const { embeddings, positions } of distractors) {
    const unit = unitEmbeddings(embeddings, dimension, 'distractor', positions?.[0] ?? nextPosition);
    numZero += unit.numZero;
    const blockStart = nextPosition;
    const positionOf = (row: number): number => positions?.[row] ?? blockStart + row;
    // The distractors act as the queries, so that a GPU can keep the probes while the blocks stream through.
    await forEachQuery(unit, probes.unit, blockOptions, (row, similarities) => {
      const firstSizeIndex = sizes.findIndex((size) => positionOf(row) < size);
      if (firstSizeIndex < 0) {
        throw new EvaluationInputError(
          `distractor ${positionOf(row)} is beyond the largest gallery of ${sizes.at(-1)}; name all sizes`,
        );
      }
      impostors.countAll(similarities);
      countAhead(probes, similarities, { ahead_MS, firstSizeIndex, numSizes: sizes.length });
    });
    if (unit.count > 0) nextPosition = positionOf(unit.count - 1) + 1;
  }
  accumulateCounts(ahead_MS, probes, sizes.length);
  return {
    sizes,
    ahead_MS,
    impostors: impostors.histogram(),
    ranges: [{ first, count: nextPosition - first }],
    numZero,
  };
}

/**
 * Merges the counts of disjoint ranges of distractors, such as those of several workers.
 *
 * @throws EvaluationInputError if the ranges overlap, or the counts belong to different probes
 * @example
 * const probes = { embeddings, dimension, labels };
 * const parts = [Float32Array.of(0, -1), Float32Array.of(-1, -1)].map((block, first) =>
 *   countDistractors({ probes, distractors: [{ embeddings: block }], first, sizes: [2] }),
 * );
 * const counts = mergeDistractorCounts(await Promise.all(parts));
 */
export function mergeDistractorCounts(parts: readonly DistractorCounts[]): DistractorCounts {
  const [head, ...rest] = parts;
  if (head === undefined)
    throw new EvaluationInputError('expected counts of at least one range of distractors, got none');
  const ranges = parts.flatMap((part) => part.ranges).filter(({ count }) => count > 0);
  ranges.sort((a, b) => a.first - b.first);
  ranges.forEach(({ first, count }, index) => {
    const next = ranges[index + 1];
    if (next !== undefined && next.first < first + count) {
      throw new EvaluationInputError(
        `distractors from ${next.first} on were counted twice: ranges ${first} to ${first + count - 1} and ${next.first} to ${next.first + next.count - 1} overlap`,
      );
    }
  });
  const merged = { ...head, ahead_MS: head.ahead_MS.slice(), impostors: head.impostors.slice(), ranges };
  for (const part of rest) {
    if (part.ahead_MS.length !== head.ahead_MS.length || String(part.sizes) !== String(head.sizes)) {
      throw new EvaluationInputError(
        `counts must be of the same probes and sizes: ${head.ahead_MS.length} of sizes ${String(head.sizes)}, and ${part.ahead_MS.length} of ${String(part.sizes)}`,
      );
    }
    add(merged.ahead_MS, part.ahead_MS);
    add(merged.impostors, part.impostors);
    merged.numZero += part.numZero;
  }
  return merged;
}

function add(sums: Uint32Array | Float64Array, terms: Uint32Array | Float64Array): void {
  for (let k = 0; k < sums.length; k += 1) sums[k] = (sums[k] as number) + (terms[k] as number);
}

export interface ProbePairs {
  readonly unit: UnitEmbeddings;
  /** Shape [P + 1]: the pairs of probe p are starts[p] … starts[p + 1] − 1. */
  readonly starts: Int32Array;
  /** Shape [M]: the similarity of each pair, in descending order for each probe. */
  readonly similarities: Float32Array;
  /** Shape [P]: the similarity of each probe's least similar mate, or infinity if it has none. */
  readonly lowest: Float32Array;
  /** Shape [M]: the mate's position among the probes. */
  readonly mates: Int32Array;
  readonly numPairs: number;
}

/**
 * Lists the pairs of probes that share a class, in the same order on every worker. @throws EvaluationInputError if none
 */
export function probesOf(probes: LabelledEmbeddings): ProbePairs {
  const unit = unitEmbeddings(probes.embeddings, probes.dimension, 'probe');
  assertOnePerEmbedding(probes.labels, unit.count, 'labels of probes');
  const byLabel = positionsByLabel(probes.labels);
  const starts = new Int32Array(unit.count + 1);
  const lowest = new Float32Array(unit.count).fill(Infinity);
  const all: { readonly mate: number; readonly similarity: number }[] = [];
  for (let probe = 0; probe < unit.count; probe += 1) {
    const mates = (byLabel.get(probes.labels[probe] ?? NaN) ?? []).filter((index) => index !== probe);
    // The product is rounded from double precision to float32, as in `plainSimilarityBlock`, so ties are exact.
    const found = mates.map((mate) => ({ mate, similarity: Math.fround(rowProduct(unit, probe, mate)) }));
    all.push(...found.sort((a, b) => b.similarity - a.similarity || a.mate - b.mate));
    starts[probe + 1] = all.length;
    if (found.length > 0) lowest[probe] = (all.at(-1) as { similarity: number }).similarity;
  }
  if (all.length === 0) {
    throw new EvaluationInputError(
      `no class has two of the ${unit.count} probes; a probe needs a mate to be found among distractors`,
    );
  }
  return {
    unit,
    starts,
    similarities: Float32Array.from(all, ({ similarity }) => similarity),
    lowest,
    mates: Int32Array.from(all, ({ mate }) => mate),
    numPairs: all.length,
  };
}

interface Counting {
  readonly ahead_MS: Uint32Array;
  /** The index of the smallest gallery size that includes this distractor. */
  readonly firstSizeIndex: number;
  readonly numSizes: number;
}

/**
 * Counts one distractor against all probes. For each probe, only the best mate that it outranks is incremented;
 * `accumulateCounts` adds the rest.
 */
function countAhead({ starts, similarities, lowest }: ProbePairs, scores_P: Float32Array, counting: Counting): void {
  const { ahead_MS, firstSizeIndex, numSizes } = counting;
  for (let probe = 0; probe < scores_P.length; probe += 1) {
    const score = scores_P[probe] as number;
    // This is the common case, because few distractors outrank any mate.
    if (score < (lowest[probe] as number)) continue;
    const first = starts[probe] as number;
    let pair = (starts[probe + 1] as number) - 1;
    while (pair > first && score >= (similarities[pair - 1] as number)) pair -= 1;
    const offset = pair * numSizes + firstSizeIndex;
    ahead_MS[offset] = (ahead_MS[offset] as number) + 1;
  }
}

/** Makes the counts cumulative: a distractor also outranks less similar mates, and is in every larger gallery. */
function accumulateCounts(ahead_MS: Uint32Array, { starts }: ProbePairs, numSizes: number): void {
  const firstPairsOfProbes = new Set(starts);
  // With offset = pair · S + size, the first loop is a cumsum over each probe's pairs, and the second over the sizes.
  for (let offset = numSizes; offset < ahead_MS.length; offset += 1) {
    if (firstPairsOfProbes.has(Math.floor(offset / numSizes))) continue;
    ahead_MS[offset] = (ahead_MS[offset] as number) + (ahead_MS[offset - numSizes] as number);
  }
  for (let offset = 0; offset < ahead_MS.length; offset += 1) {
    if (offset % numSizes > 0) ahead_MS[offset] = (ahead_MS[offset] as number) + (ahead_MS[offset - 1] as number);
  }
}

function sizesOf(given: readonly number[]): number[] {
  const sizes = [...new Set(given)].sort((a, b) => a - b);
  if (sizes.length === 0 || !sizes.every((size) => Number.isInteger(size) && size >= 1)) {
    throw new EvaluationInputError(`sizes must be integers of at least 1, got ${given.join(', ') || 'none'}`);
  }
  return sizes;
}
