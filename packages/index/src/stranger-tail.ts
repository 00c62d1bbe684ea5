// Models how often a stranger reaches a high score: that chance falls as a power of the cosine distance.
//
// A stranger's label is not enrolled. Items that query the other labels (probes) stand in for strangers.
// A count of the scores above a threshold rests on the closest pair or two, which may be a mistake. A fit rests on many
// pairs, so no single one can move it far.
import type { ProbeResult } from './probes.ts';

export interface Tail {
  /** The tail begins at this cosine distance, within which a stranger has `numWithin` labels on average. */
  readonly edge: number;
  readonly numWithin: number;
  /** Hill's estimator: the mean logarithm of how much closer than the edge those labels are. */
  readonly exponent: number;
  /** The number of independent scores that the fit is worth. */
  readonly numSamples: number;
}

export interface Tails {
  /** This fit takes each probe's scores under several other labels, so it is steady even in a small index. */
  readonly wide: Tail;
  /** This one takes only the highest of the probes' best scores. It suits things that come in families, such as one brand's cartons. */
  readonly narrow: Tail;
}

/** The tails hold this many scores for each label, up to a number beyond which more would only lead away from the highest. */
const [WIDE_SCORES, NARROW_SCORES, MAX_SCORES] = [2.5, 0.4, 200];
/** A narrow tail of fewer samples than this says nothing. */
const MIN_NARROW_SAMPLES = 4;
/** A threshold lies this far above the scores that it rejects, which covers the rounding of float32 sums. */
export const MARGIN = 1e-5;

/** Returns the cosine distance of a score. It is never 0, so that it can divide. */
export function distanceOf(score = 0): number {
  return Math.max(MARGIN, 1 - score);
}

export function fitTails(probes: readonly ProbeResult[]): Tails {
  return { wide: fitWideTail(probes), narrow: fitTail(probes, 1, NARROW_SCORES) };
}

export function fitWideTail(probes: readonly ProbeResult[]): Tail {
  return fitTail(probes, Infinity, WIDE_SCORES);
}

/** The probes of a label together weigh 1. */
function fitTail(probes: readonly ProbeResult[], numRivals: number, scoresPerLabel: number): Tail {
  const sizes = new Map<string, number>();
  for (const { item } of probes) sizes.set(item.label, (sizes.get(item.label) ?? 0) + 1);
  const scores = probes
    .flatMap(({ item, rivals }) =>
      rivals
        .slice(0, numRivals)
        .map(({ similarity }) => ({ similarity, weight: 1 / (sizes.get(item.label) as number) })),
    )
    .sort((a, b) => b.similarity - a.similarity);
  const wanted = Math.min(MAX_SCORES, scoresPerLabel * sizes.size);
  let [size, total, sumOfLogs] = [0, 0, 0];
  // The score after the tail is its edge, so the lowest score is never part of it.
  for (const { similarity, weight } of scores.slice(0, -1)) {
    if (total >= wanted) break;
    size++;
    total += weight;
    sumOfLogs += weight * Math.log(distanceOf(similarity));
  }
  const edge = distanceOf(scores[size]?.similarity);
  if (size === 0) return { edge, numWithin: 1, exponent: MARGIN, numSamples: 1 };
  return {
    edge,
    // The score at the edge counts too.
    numWithin: (total + 1) / sizes.size,
    exponent: Math.max(MARGIN, Math.log(edge) - sumOfLogs / total),
    // Two probes are often each other's best rival.
    numSamples: numRivals === 1 ? Math.min(total, size / 2) : total,
  };
}

/** Returns the expected number of pairs that reach a score by chance, among some labels. */
export function pairsByChance({ edge, numWithin, exponent }: Tail, numLabels: number, score = -1): number {
  return (numLabels / 2) * numWithin * (distanceOf(score) / edge) ** (1 / exponent);
}

/** Returns the score that a given fraction of the strangers reaches. Both fits err on the high side, so the lower one counts. */
export function scoreAt({ wide, narrow }: Tails, rate: number): number {
  return Math.min(scoreBy(wide, rate), narrow.numSamples < MIN_NARROW_SAMPLES ? 1 : scoreBy(narrow, rate));
}

/** The exponent of few samples is uncertain. Averaging over it turns the logarithm of the odds into a small power of them. */
function scoreBy({ edge, numWithin, exponent, numSamples }: Tail, rate: number): number {
  return 1 - edge * Math.exp(-exponent * numSamples * ((numWithin / rate) ** (1 / numSamples) - 1));
}
