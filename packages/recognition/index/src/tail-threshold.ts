// Finds the score that only a target fraction of strangers, or queries that are not enrolled, reaches. It starts from
// impostor scores: each is an enrolled item's best cosine similarity to a label other than its own.
//
// High scores are rare, so a power law has been fitted to the highest ones. With distance = 1 − score, multiplying the
// rate by r multiplies the distance by r ^ exponent. For example, if the exponent is 0.5 and 4% of strangers come
// within a distance of 0.2, then 1% come within 0.2 · (1 / 4) ^ 0.5 = 0.1, which is a score of 0.9.
import { distanceOf, MARGIN, pairsByChance, scoreAt, type Tail, type Tails } from './stranger-tail.ts';

export interface Weighted {
  readonly score: number;
  /** The weights of one label's scores sum to 1. */
  readonly weight: number;
}

export interface Impostors {
  /** The impostor scores, highest first. */
  readonly ranked: readonly Weighted[];
  readonly numLabels: number;
  /** Returns the rate of false identifications at a threshold that accepts this total weight of the scores. */
  readonly rateAccepting: (acceptedWeight: number) => number;
  /** The rate when every score is rejected, which is the lowest that this many labels can show. */
  readonly lowestRate: number;
}

/** A fit to fewer scores may demand a similarity that only a copy has, so its threshold is capped. */
const MIN_TAIL_SCORES = 20;
/** Scores that the tail gives less than this chance are those of look-alikes. */
const MAX_CHANCE = 0.1;

/**
 * Returns the threshold that the power law gives for the rate `target`, and the rate to report for it.
 * @param tails - Two fits of the law. `scoreAt` combines them, and the corrections use the more stable one, `wide`.
 * @param growth - The factor by which the index, and so the rate, has grown since the scores were measured.
 */
export function thresholdFromTail(
  tails: Tails,
  impostors: Impostors,
  target: number,
  growth: number,
): { threshold: number; falseIdentificationRate: number; isCapped: boolean } {
  const fitted = scoreAt(tails, target / growth);
  const raised = raiseForLookAlikes(fitted, tails.wide, impostors, target);
  const capped = capIfFewScores(raised, impostors);

  // A cap lets more strangers pass. It still rejects every impostor score, so its rate is at most `lowestRate`.
  const distanceRatio = distanceOf(capped) / distanceOf(raised);
  const rateAtCap = Math.min(impostors.lowestRate, target * distanceRatio ** (1 / tails.wide.exponent));
  const falseIdentificationRate = Math.max(target, rateAtCap); // No rate below the target is promised.
  return { threshold: justAbove(capped), falseIdentificationRate, isCapped: capped !== raised };
}

/** Look-alikes, such as twins, score higher than the law predicts. If there are any, the observed scores decide. */
function raiseForLookAlikes(threshold: number, tail: Tail, impostors: Impostors, target: number): number {
  if (!hasLookAlikes(threshold, tail, impostors)) return threshold;
  const { ranked, lowestRate } = impostors;
  if (lowestRate <= target) return Math.max(threshold, empiricalQuantile(impostors, target));
  // Even a threshold at the highest score only reaches `lowestRate`, so the law extrapolates from there.
  const highest = ranked[0]?.score as number;
  const distanceRatio = (target / lowestRate) ** tail.exponent;
  return Math.max(threshold, 1 - distanceOf(highest) * distanceRatio);
}

/** Tells whether significantly more pairs of labels reach some score above the threshold than the law predicts. */
function hasLookAlikes(threshold: number, tail: Tail, { ranked, numLabels }: Impostors): boolean {
  let observedPairs = 0;
  for (const { score, weight } of ranked) {
    observedPairs += weight / 2; // A pair's score is listed once for each of its labels.
    const expectedPairs = pairsByChance(tail, numLabels, score);
    if (score > threshold && chanceOfAtLeast(observedPairs, expectedPairs) < MAX_CHANCE) return true;
  }
  return false;
}

/** Returns Chernoff's bound on the probability that a Poisson variable with this mean reaches `count`. */
function chanceOfAtLeast(count: number, mean: number): number {
  return mean < count ? (mean / count) ** count * Math.exp(count - mean) : 1;
}

/** The cap lies halfway between the highest score and 1. */
function capIfFewScores(threshold: number, { ranked }: Impostors): number {
  const highest = ranked[0]?.score as number;
  return ranked.length < MIN_TAIL_SCORES ? Math.min(threshold, (1 + highest) / 2) : threshold;
}

export function justAbove(score: number): number {
  return Math.min(1, score + MARGIN); // The margin covers rounding errors.
}

/** Returns the highest impostor score that must be rejected to meet the target. */
export function empiricalQuantile({ ranked, rateAccepting }: Impostors, target: number): number {
  let acceptedWeight = 0;
  for (const { score, weight } of ranked) {
    acceptedWeight += weight;
    if (rateAccepting(acceptedWeight) > target) return score;
  }
  throw new Error('Accepting all scores must give a rate above 1.');
}
