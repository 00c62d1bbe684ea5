// Chooses the threshold of open-set identification from the scores of an index's own items.
//
// A probe is an item that is used as a query, and a stranger is a query whose label is not enrolled.
// A stranger is one more label, so its score is distributed like the probes' impostor scores. Photos of one label are
// alike, so labels count as the independent samples, and each weighs 1 (Lee, Barber and Willett, "Distribution-free
// inference with hierarchical data", 2023).
// Rates too low to count come from a power law fitted to the highest impostor scores, the tail:
// rate ∝ distance ^ (1 / exponent), where distance = 1 − score. Look-alikes are labels closer than it explains.
import { formatCount } from '@circlet/common';
import { formatRate, type Threshold } from '@circlet/common/threshold';
import type { Calibration, Doubt } from './contract.ts';
import { distanceOf, MARGIN, pairsByChance, scoreAt, type Tail, type Tails } from './stranger-tail.ts';

export interface Probe {
  /** The probes of one label share this number. The label itself is not stored, so that a removal leaves no trace. */
  readonly group: number;
  /** The best score of another label: what the probe would score as a stranger. */
  readonly impostor: number | null;
  /** The score of the other photos of its label. It is −1 if another label scores higher, and null if there are none. */
  readonly genuine: number | null;
}

export interface Scores {
  /** The store's `count` and `changes` when the scores were measured. */
  readonly count: number;
  readonly changes: number;
  /** `labelProbes` score a label by all its photos. `itemProbes`, for a caller's threshold, use its nearest item. */
  readonly labelProbes: readonly Probe[];
  readonly itemProbes: readonly Probe[];
  /** The power laws that are fitted to the highest scores of other labels, scored as in `labelProbes`. */
  readonly tails: Tails;
  /** For each mistake that was set aside, the ids of two items that seem to be one thing under two labels. */
  readonly suspects: readonly (readonly number[])[];
  /** The number of those pairs that may as well be look-alikes, because their labels have no other photos. */
  readonly numUnverified: number;
  /** The ids of the most similar two items that have different labels, and are neither copies nor suspects. */
  readonly closest: readonly number[] | null;
  /** The ids of two copies of one image that have different labels. */
  readonly conflict: readonly number[] | null;
  /** The number of the probes' labels that the model was trained on. */
  readonly numTrained: number;
}

/** With fewer labels, the impostor scores say too little about strangers to state a rate. */
export const MIN_LABELS = 5;
const MIN_TAIL_SCORES = 20;
/** The threshold when neither the index nor the model offers anything to go by. */
const LAST_RESORT = 0.8;
/** The scores above a threshold are counted, and not fitted, if they make up this many labels or more than this fraction. */
const [MIN_COUNTED, MAX_FITTED_RATE] = [20, 0.1];
/** Scores that the tail gives less than this chance are those of look-alikes. */
const MAX_CHANCE = 0.1;
const HIGH_MISS_RATE = 0.3;

export interface ThresholdGoal {
  /** The index's number of items now, which may have grown since the scores were measured. */
  readonly count: number;
  /** The fraction of strangers that may get a label. */
  readonly target: number;
  /** The model's threshold for pairs. */
  readonly pairs: Threshold | null;
}

/**
 * Returns the lowest threshold at which the expected rate of false identifications is at most the target.
 *
 * Very few labels get a fallback. If many impostor scores may pass, the threshold is their empirical quantile. Otherwise
 * it comes from the fitted tail, raised above any look-alikes and capped where the fit has few scores.
 */
export function chooseThreshold(scores: Scores, { count, target, pairs }: ThresholdGoal): Calibration {
  const { values, numLabels, rateAccepting } = impostorsOf(scores, scores.labelProbes, count);
  if (numLabels < MIN_LABELS) {
    const { threshold, origin } = fallback(scores, values[0]?.score, target, pairs);
    return completeCalibration(scores, { threshold, basis: 'fallback', falseIdentificationRate: null }, [
      `The threshold is ${origin}, because an index of fewer than ${MIN_LABELS} labels cannot be calibrated. Enrol more labels, or give a threshold.`,
    ]);
  }
  // Rejecting every score gives the lowest rate that this many labels can show.
  const isMeasurable = rateAccepting(0) <= target;
  const empiricalQuantile = (): number => {
    let acceptedWeight = 0;
    for (const { score, weight } of values) {
      acceptedWeight += weight;
      if (rateAccepting(acceptedWeight) > target) return score;
    }
    throw new Error('Accepting all scores must give a rate above 1.');
  };
  if (isMeasurable && (target > MAX_FITTED_RATE || target * numLabels >= MIN_COUNTED)) {
    return calibrationAt(scores, count, Math.min(1, empiricalQuantile() + MARGIN), 'index');
  }
  const tail = scores.tails.wide;
  const highest = values[0]?.score as number;
  let fitted = scoreAt(scores.tails, target / growthOf(scores, count));
  if (hasLookAlikes(values, tail, numLabels, fitted)) {
    // The power law is anchored at the highest score, whose rate is `rateAccepting(0)`, and solved for the target.
    const beyondHighest = 1 - distanceOf(highest) * (target / rateAccepting(0)) ** tail.exponent;
    fitted = Math.max(fitted, isMeasurable ? empiricalQuantile() : beyondHighest);
  }
  // A fit to a handful of scores may demand a similarity that only a copy has.
  const capped = values.length < MIN_TAIL_SCORES ? Math.min(fitted, (1 + highest) / 2) : fitted;
  const threshold = Math.min(1, capped + MARGIN);
  const rateOfCap = target * (distanceOf(capped) / distanceOf(fitted)) ** (1 / tail.exponent);
  const falseIdentificationRate = Math.max(target, Math.min(rateAccepting(0), rateOfCap));
  if (isMeasurable) return completeCalibration(scores, { threshold, basis: 'index', falseIdentificationRate }, []);
  return completeCalibration(scores, { threshold, basis: 'extrapolated', falseIdentificationRate }, [
    `The threshold is extrapolated${capped === fitted ? '' : ' and may miss the target'}, because ${formatCount(numLabels)} labels can only show false identification rates down to ${formatRate(rateAccepting(0))}.`,
  ]);
}

/** Tells whether more scores lie above a threshold than the tail explains, by Chernoff's bound for a Poisson count of pairs. */
function hasLookAlikes(values: readonly Weighted[], tail: Tail, numLabels: number, threshold: number): boolean {
  let seen = 0;
  return values.some(({ score, weight }) => {
    // Both labels of a pair have its score.
    seen += weight / 2;
    const expected = pairsByChance(tail, numLabels, score);
    return score > threshold && expected < seen && (expected / seen) ** seen * Math.exp(seen - expected) < MAX_CHANCE;
  });
}

/** Each item added since the measurement is one more chance of a false match. */
function growthOf(scores: Scores, count: number): number {
  return Math.max(1, count / scores.count);
}

/** Returns the error rates of a threshold. */
export function calibrationAt(scores: Scores, count: number, threshold: number, basis: 'index' | 'given'): Calibration {
  const { values, numLabels, rateAccepting } = impostorsOf(scores, probesOf(scores, basis), count);
  const acceptedWeight = totalWeight(values.filter(({ score }) => score >= threshold));
  const falseIdentificationRate = numLabels < MIN_LABELS ? null : Math.min(1, rateAccepting(acceptedWeight));
  return completeCalibration(scores, { threshold, basis, falseIdentificationRate }, []);
}

function probesOf(scores: Scores, basis: Calibration['basis']): readonly Probe[] {
  return basis === 'given' ? scores.itemProbes : scores.labelProbes;
}

interface Weighted {
  readonly score: number;
  readonly weight: number;
}

/** Returns the scores of one kind in descending order, with weights that sum to 1 for each label. */
function weighted(probes: readonly Probe[], kind: 'impostor' | 'genuine'): Weighted[] {
  const known = probes.filter((probe) => probe[kind] !== null);
  const sizes = new Map<number, number>();
  for (const { group } of known) sizes.set(group, (sizes.get(group) ?? 0) + 1);
  return known
    .map((probe) => ({ score: probe[kind] as number, weight: 1 / (sizes.get(probe.group) as number) }))
    .sort((a, b) => b.score - a.score);
}

function totalWeight(values: readonly Weighted[]): number {
  return values.reduce((sum, { weight }) => sum + weight, 0);
}

/** `rateAccepting` gives the rate of false identifications at a threshold that accepts a given weight of the scores. */
function impostorsOf(
  scores: Scores,
  probes: readonly Probe[],
  count: number,
): { values: Weighted[]; numLabels: number; rateAccepting: (acceptedWeight: number) => number } {
  const values = weighted(probes, 'impostor');
  const numLabels = Math.round(totalWeight(values));
  // As in conformal prediction, the stranger counts as one more label that passes (weight 1). It would also raise the
  // score of the probe that it comes close to, which adds a probe's mean weight.
  const unseen = 1 + numLabels / values.length;
  const growth = growthOf(scores, count);
  return {
    values,
    numLabels,
    rateAccepting: (acceptedWeight) => (growth * (acceptedWeight + unseen)) / (numLabels + 1),
  };
}

/** Chooses a threshold for an index of very few labels, from what little is known. */
function fallback(
  scores: Scores,
  highestImpostor: number | undefined,
  target: number,
  pairs: Threshold | null,
): { threshold: number; origin: string } {
  const points = pairs === null ? [] : [pairs, ...pairs.stricter].sort((a, b) => a.value - b.value);
  const point = points.find(({ falseAcceptRate }) => falseAcceptRate <= target) ?? points.at(-1);
  if (point !== undefined && point.value > (highestImpostor ?? -1)) {
    return {
      threshold: point.value,
      origin: `the model's for pairs, with ${formatRate(point.falseAcceptRate)} false accepts`,
    };
  }
  if (highestImpostor === undefined) return { threshold: LAST_RESORT, origin: 'a guess' };
  const genuine = weighted(scores.labelProbes, 'genuine').filter(({ score }) => score > highestImpostor);
  const typical = genuine[Math.floor(genuine.length / 2)]?.score;
  return {
    threshold: (highestImpostor + (typical ?? 1)) / 2,
    origin: `halfway from the similarity of the closest two labels to ${typical === undefined ? '1' : 'that within a label'}`,
  };
}

/** Adds the miss rate and the warnings. */
function completeCalibration(
  scores: Scores,
  point: Omit<Calibration, 'missRate' | 'warnings' | 'doubts'>,
  warnings: string[],
): Calibration {
  const doubts: Doubt[] = [];
  const addDoubtAndWarning = (kind: Doubt['kind'], items: readonly number[], message: string): void => {
    doubts.push({ kind, message, items });
    warnings.push(message);
  };
  const genuine = weighted(probesOf(scores, point.basis), 'genuine');
  const missed = genuine.filter(({ score }) => score < point.threshold);
  const missRate = genuine.length === 0 ? null : totalWeight(missed) / totalWeight(genuine);
  if (missRate !== null && missRate >= HIGH_MISS_RATE && scores.closest !== null) {
    addDoubtAndWarning(
      'look-alike',
      scores.closest,
      `${formatRate(missRate)} of photos of enrolled labels are missed. Check that items ${scores.closest.join(' and ')}, the most similar under two labels, are two things. Then enrol more photos, allow more false identifications, or train the model on such images.`,
    );
  }
  if (scores.suspects[0] !== undefined) {
    const more = scores.suspects.length > 1 ? `, and so do ${formatCount(scores.suspects.length - 1)} more pairs` : '';
    addDoubtAndWarning(
      'same-thing',
      scores.suspects[0],
      `Items ${scores.suspects[0].join(' and ')} look like one thing under two labels${more}. The threshold leaves them out. List them with: circlet index suspects`,
    );
  }
  let rate = point.falseIdentificationRate;
  if (rate !== null && scores.numUnverified > 0) {
    // If they are look-alikes after all, as large a share of the strangers has a look-alike in the index.
    rate = Math.min(1, rate + (2 * scores.numUnverified) / new Set(scores.labelProbes.map(({ group }) => group)).size);
    warnings.push(
      'The stated rate allows for the suspects being different things that look alike. Correct the labels, or enrol a second photo of each.',
    );
  }
  if (scores.conflict !== null) {
    addDoubtAndWarning(
      'copy',
      scores.conflict,
      `Copies of one image have different labels, as items ${scores.conflict.join(' and ')} do. Remove the wrong ones, and calibrate again.`,
    );
  }
  if (scores.numTrained > 0) {
    warnings.push(
      `The model was trained on ${formatCount(scores.numTrained)} of the labels, so the rates are optimistic. Check them with photos that it has not seen.`,
    );
  }
  return { ...point, falseIdentificationRate: rate, missRate, warnings, doubts };
}
