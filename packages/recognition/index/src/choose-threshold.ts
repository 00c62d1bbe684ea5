// Chooses the score from which an index names a query, so that few strangers (queries that are not enrolled) pass.
//
// An index has no strangers, so its own items act as queries (probes). A probe's best score against the other labels,
// its impostor score, is what it would score as a stranger. Photos of one label are alike, so the probes of each label
// share a weight of 1 (Lee, Barber and Willett, "Distribution-free inference with hierarchical data", 2023).
//
// The method depends on the number of labels. Suppose that 1% of strangers may pass:
// - With 5,000 labels, the threshold is about the 99th percentile of the impostor scores.
// - With 500, that percentile is noisy, so the threshold comes from a curve fitted to the highest scores (the tail).
// - With 50, it comes from the same curve, but is reported as extrapolated, because 50 labels cannot show a rate of 1%.
// - With fewer than 5, it comes from a rule of thumb, and no rate is stated.
import { formatCount } from '@circlet/common';
import { formatRate, type Threshold } from '@circlet/common/threshold';
import type { Calibration, Doubt } from './contract.ts';
import { empiricalQuantile, type Impostors, justAbove, thresholdFromTail, type Weighted } from './tail-threshold.ts';
import type { Tails } from './stranger-tail.ts';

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
  /** The curves that are fitted to the highest scores of other labels, scored as in `labelProbes`. */
  readonly tails: Tails;
  /** For each mistake that was set aside, the ids of two items that seem to be one thing under two labels. */
  readonly suspects: readonly (readonly number[])[];
  /** The first so many of those are a misfiled photo with an item of its likely label. Earlier releases lack this. */
  readonly numMisfiled?: number;
  /** The number of those pairs that may as well be look-alikes, because no other photos confirm them. */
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
/** The threshold when neither the index nor the model offers anything to go by. */
const LAST_RESORT = 0.8;
/** The empirical quantile is used if at least this many labels may pass, or if the target exceeds this rate. */
const MIN_PASSING_LABELS = 20;
const MAX_FITTED_RATE = 0.1;
const HIGH_MISS_RATE = 0.3;

export interface ThresholdGoal {
  /** The index's number of items now, which may have grown since the scores were measured. */
  readonly count: number;
  /** The fraction of strangers that may get a label. */
  readonly target: number;
  /** The model's threshold for pairs. */
  readonly pairs: Threshold | null;
  /** The threshold that the model's makers recommend. */
  readonly published?: number | undefined;
}

/** Returns the lowest threshold at which the expected rate of false identifications is at most the target. */
export function chooseThreshold(scores: Scores, goal: ThresholdGoal): Calibration {
  const { count, target } = goal;
  const impostors = impostorsOf(scores, scores.labelProbes, count);
  const { ranked, numLabels, lowestRate } = impostors;
  if (numLabels < MIN_LABELS) {
    const { threshold, origin } = fallback(scores, ranked[0]?.score, goal);
    return completeCalibration(scores, { threshold, basis: 'fallback', falseIdentificationRate: null }, [
      `The threshold is ${origin}, because an index of fewer than ${MIN_LABELS} labels cannot be calibrated. Enrol more labels, or give a threshold.`,
    ]);
  }
  const isMeasurable = lowestRate <= target;
  const manyMayPass = target > MAX_FITTED_RATE || target * numLabels >= MIN_PASSING_LABELS;
  if (isMeasurable && manyMayPass) {
    return calibrationAt(scores, count, justAbove(empiricalQuantile(impostors, target)), 'index');
  }
  const growth = growthOf(scores, count);
  const { threshold, falseIdentificationRate, isCapped } = thresholdFromTail(scores.tails, impostors, target, growth);
  if (isMeasurable) return completeCalibration(scores, { threshold, basis: 'index', falseIdentificationRate }, []);
  return completeCalibration(scores, { threshold, basis: 'extrapolated', falseIdentificationRate }, [
    `The threshold is extrapolated${isCapped ? ' and may miss the target' : ''}, because ${formatCount(numLabels)} labels can only show false identification rates down to ${formatRate(lowestRate)}.`,
  ]);
}

/** Each item added since the measurement is one more chance of a false match. */
function growthOf(scores: Scores, count: number): number {
  return Math.max(1, count / scores.count);
}

/** Returns the error rates of a threshold. */
export function calibrationAt(scores: Scores, count: number, threshold: number, basis: 'index' | 'given'): Calibration {
  const { ranked, numLabels, rateAccepting } = impostorsOf(scores, probesOf(scores, basis), count);
  const acceptedWeight = totalWeight(ranked.filter(({ score }) => score >= threshold));
  const falseIdentificationRate = numLabels < MIN_LABELS ? null : Math.min(1, rateAccepting(acceptedWeight));
  return completeCalibration(scores, { threshold, basis, falseIdentificationRate }, []);
}

function probesOf(scores: Scores, basis: Calibration['basis']): readonly Probe[] {
  return basis === 'given' ? scores.itemProbes : scores.labelProbes;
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

function totalWeight(ranked: readonly Weighted[]): number {
  return ranked.reduce((sum, { weight }) => sum + weight, 0);
}

function impostorsOf(scores: Scores, probes: readonly Probe[], count: number): Impostors {
  const ranked = weighted(probes, 'impostor');
  const numLabels = Math.round(totalWeight(ranked));
  // The rate is the fraction of labels that pass. As in conformal prediction, the stranger counts as one more label
  // that passes (weight 1). It would also raise the score of its nearest probe, which adds a probe's mean weight.
  const strangerWeight = 1 + numLabels / ranked.length;
  const growth = growthOf(scores, count);
  const rateAccepting = (weight: number): number => (growth * (weight + strangerWeight)) / (numLabels + 1);
  return { ranked, numLabels, rateAccepting, lowestRate: rateAccepting(0) };
}

/** Chooses a threshold for an index of very few labels, from what little is known. */
function fallback(
  scores: Scores,
  highestImpostor: number | undefined,
  { target, pairs: modelThreshold, published }: ThresholdGoal,
): { threshold: number; origin: string } {
  const points =
    modelThreshold === null ? [] : [modelThreshold, ...modelThreshold.stricter].sort((a, b) => a.value - b.value);
  const point = points.find(({ falseAcceptRate }) => falseAcceptRate <= target) ?? points.at(-1);
  if (point !== undefined && point.value > (highestImpostor ?? -1)) {
    return {
      threshold: point.value,
      origin: `the model's for pairs, with ${formatRate(point.falseAcceptRate)} false accepts`,
    };
  }
  if (point === undefined && published !== undefined && published > (highestImpostor ?? -1)) {
    return { threshold: published, origin: "the one that the model's makers recommend for pairs" };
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
  const { suspects, numMisfiled = 0 } = scores;
  const addSuspects = ([first, ...others]: Scores['suspects'], describe: (ids: readonly number[]) => string): void => {
    if (first === undefined) return;
    const more = others.length > 0 ? `, and so do ${formatCount(others.length)} more` : '';
    const advice = 'The threshold leaves them out. List them with: circlet index suspects';
    addDoubtAndWarning('same-thing', first, `${describe(first)}${more}. ${advice}`);
  };
  addSuspects(suspects.slice(0, numMisfiled), ([id]) => `Item ${id} seems to have the wrong label`);
  addSuspects(suspects.slice(numMisfiled), (ids) => `Items ${ids.join(' and ')} look like one thing under two labels`);
  let rate = point.falseIdentificationRate;
  if (rate !== null && scores.numUnverified > 0) {
    // If these pairs are different things after all, strangers have look-alikes as often as the labels do.
    const numLabels = new Set(scores.labelProbes.map(({ group }) => group)).size;
    const fractionWithLookAlike = (2 * scores.numUnverified) / numLabels;
    rate = Math.min(1, rate + fractionWithLookAlike);
    warnings.push(
      'The stated rate allows for the suspects being different things that look alike. Correct the labels, or enrol more photos of each.',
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
