// Estimates how often a stranger, a query whose label is not enrolled, gets a high score.
//
// An index has no strangers, so its own items act as queries (probes), and are scored against the labels other than
// their own (rivals). High scores are too rare to count, and the highest may be a labelling mistake. So a power law is
// fitted to many of the highest, the tail. With distance = 1 − score, it says:
//
//   labels within a distance of a stranger = numWithin · (distance / edge) ^ (1 / exponent)
//
// With edge 0.4, numWithin 2 and exponent 0.1, a score of 0.8 gives 2 · (0.2 / 0.4) ^ 10, or one stranger in 512.
import type { ProbeResult } from './probes.ts';

export interface Tail {
  /** The tail begins at this cosine distance, within which a stranger has `numWithin` labels on average. */
  readonly edge: number;
  readonly numWithin: number;
  /** The tail's mean of log(edge / distance), which is Hill's estimator. A larger one means more high scores. */
  readonly exponent: number;
  /** The effective sample size of the fit. */
  readonly numSamples: number;
}

export interface Tails {
  /** This fit uses all rivals of each probe, so it is stable even in a small index. */
  readonly wide: Tail;
  /** This fit uses only each probe's best rival. It suits families of similar things, such as one brand's cartons. */
  readonly narrow: Tail;
}

/** A tail takes the highest scores until their weights sum to this much per label, or to `MAX_TAIL_WEIGHT`. */
const TAIL_WEIGHT_PER_LABEL = { wide: 2.5, narrow: 0.4 };
const MAX_TAIL_WEIGHT = 200;
/** A narrow tail of fewer samples than this is ignored. */
const MIN_NARROW_SAMPLES = 4;
/** A threshold lies this far above the scores that it rejects, which covers the rounding of float32 sums. */
export const MARGIN = 1e-5;

/** A probe's score for a rival. The weights make every label count equally, however many probes it has. */
export interface RivalScore {
  readonly probe: ProbeResult;
  readonly rival: ProbeResult['rivals'][number];
  readonly weight: number;
}

export function fitTails(probes: readonly ProbeResult[]): Tails {
  const numLabels = new Set(probes.map(({ item }) => item.label)).size;
  const scores = rivalScores(probes);
  const bestScores = scores.filter(({ probe, rival }) => rival === probe.rivals[0]);
  return { wide: fitTail(scores, numLabels, 'wide'), narrow: fitTail(bestScores, numLabels, 'narrow') };
}

/** Returns the scores of all probes for all their rivals, highest first. */
export function rivalScores(probes: readonly ProbeResult[]): RivalScore[] {
  const probesPerLabel = new Map<string, number>();
  for (const { item } of probes) probesPerLabel.set(item.label, (probesPerLabel.get(item.label) ?? 0) + 1);
  return probes
    .flatMap((probe) => {
      const weight = 1 / (probesPerLabel.get(probe.item.label) as number);
      return probe.rivals.map((rival) => ({ probe, rival, weight }));
    })
    .sort((a, b) => b.rival.similarity - a.rival.similarity);
}

/** Fits the power law to scores in descending order. */
export function fitTail(scores: readonly RivalScore[], numLabels: number, kind: keyof Tails): Tail {
  const wantedWeight = Math.min(MAX_TAIL_WEIGHT, TAIL_WEIGHT_PER_LABEL[kind] * numLabels);
  let [tailLength, tailWeight, sumOfLogs] = [0, 0, 0];
  // The first score after the tail is its edge, so one score must be left over.
  for (const { rival, weight } of scores.slice(0, -1)) {
    if (tailWeight >= wantedWeight) break;
    tailLength++;
    tailWeight += weight;
    sumOfLogs += weight * Math.log(distanceOf(rival.similarity));
  }
  const edge = distanceOf(scores[tailLength]?.rival.similarity);
  // MARGIN also serves as an epsilon that keeps the exponent positive, since the power law divides by it.
  if (tailLength === 0) return { edge, numWithin: 1, exponent: MARGIN, numSamples: 1 };
  return {
    edge,
    // The 1 counts the score at the edge.
    numWithin: (tailWeight + 1) / numLabels,
    exponent: Math.max(MARGIN, Math.log(edge) - sumOfLogs / tailWeight),
    // Two probes are often each other's best rival, so only half of the best scores are independent.
    numSamples: kind === 'narrow' ? Math.min(tailWeight, tailLength / 2) : tailWeight,
  };
}

/** Returns how many pairs of labels are expected to reach a score by chance. The default is the lowest cosine. */
export function pairsByChance({ edge, numWithin, exponent }: Tail, numLabels: number, score = -1): number {
  // Applying the power law to every label counts each pair twice.
  return (numLabels / 2) * numWithin * (distanceOf(score) / edge) ** (1 / exponent);
}

/** Returns the score that `rate` of all strangers reach. The wide and narrow fits err high, so the lower wins. */
export function scoreAt({ wide, narrow }: Tails, rate: number): number {
  const narrowScore = narrow.numSamples < MIN_NARROW_SAMPLES ? 1 : solveForScore(narrow, rate);
  return Math.min(solveForScore(wide, rate), narrowScore);
}

/**
 * Inverts the power law. An exact exponent would give distance = edge · exp(−exponent · log(rarity)).
 *
 * The exponent is estimated from n samples, and averaging over its uncertainty replaces log(rarity) with
 * n · (rarity ^ (1 / n) − 1). For a rarity of 100, whose log is 4.6, that is 4.7 with 200 samples and 5.8 with 10.
 * Fewer samples therefore give a higher, safer score.
 */
function solveForScore({ edge, numWithin, exponent, numSamples }: Tail, rate: number): number {
  const rarity = numWithin / rate;
  const distance = edge * Math.exp(-exponent * numSamples * (rarity ** (1 / numSamples) - 1));
  return 1 - distance;
}

/** Returns the cosine distance of a score. It is never 0, so it is safe to divide by. */
export function distanceOf(score = 0): number {
  return Math.max(MARGIN, 1 - score);
}
