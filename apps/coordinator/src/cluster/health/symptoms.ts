// Recognises a run that cannot learn by what its steps report, whatever its loss.
import type { ControlBodies } from '@circlet/protocol';

/** The similarities are averaged over this many steps. */
const WINDOW_STEPS = 20;
/**
 * Embeddings count as collapsed if their mean cosine with each other is above `batch`. They also do if the mean s_p − s_n
 * is below `gap`, while the mean |s_n| is above `negative` or they lie in a cone whose mean cosine is above `cone`.
 * In a cone, s_p − s_n must also reach the share `relativeGap` of 1 − s_n. That asks more of a class-level loss, whose s_n
 * stays near 0, than of a pair-level one, whose cosines all rise with the cone (tools/bench/README.md#the-collapse-warning).
 */
const COLLAPSED = { batch: 0.99, negative: 0.95, cone: 0.5, gap: 0.01, relativeGap: 0.05 };
/** They count as collapsed until these wider limits are left, so that noise does not repeat the warning. */
const STILL_COLLAPSED = { batch: 0.98, negative: 0.9, cone: 0.4, gap: 0.03, relativeGap: 0.08 };
/**
 * A pretrained network's embeddings may begin in a cone, beside class weights that are still random. So a cone counts only
 * after the mean cosine has risen this far, and has stayed there for this many steps.
 */
const CONE = { rise: 0.3, steps: 50 };

/** A saturated softplus leaves a gradient of about this norm or less, where a hinge leaves exactly 0. */
const NEGLIGIBLE_NORM = 1e-6;
/** A resumed run gets more steps, because a trained model may satisfy the margin in many batches in a row. */
const STEPS_WITHOUT_GRADIENT = { fresh: 5, resumed: 100 };

type Step = Pick<
  ControlBodies['progress'],
  'step' | 'loss' | 'gradientNorm' | 'meanPositive' | 'meanNegative' | 'meanBatchCosine'
>;

/** The warning about each symptom that a run shows now. */
export type SymptomWarnings = Partial<Record<'collapse' | 'noGradient', string>>;

/** A symptom has appeared or disappeared. `reason` gives the measurements. */
export interface SymptomChange {
  readonly isPresent: boolean;
  readonly reason: string;
}

/** Takes each applied step, and returns null unless its verdict changes. */
export type SymptomDetector = (step: Step) => SymptomChange | null;

/**
 * Detects embedding collapse: all images map to nearly one direction. With a class-level loss, s_p and s_n are cosines
 * with the class weights, which may point anywhere, so only `meanBatchCosine` shows every collapse.
 */
export function collapseDetector(wasCollapsed = false): SymptomDetector {
  const window: Step[] = [];
  let [lowestBatch, stepsInCone] = [Infinity, 0];
  const meanOf = (key: keyof Step): number => window.reduce((sum, step) => sum + (step[key] ?? 0), 0) / window.length;
  return (step) => {
    // A fast collapse has raised even the first window's mean, so the first step counts by itself.
    if (window.length === 0) lowestBatch = step.meanBatchCosine ?? 0;
    window.push(step);
    if (window.length > WINDOW_STEPS) window.shift();
    if (window.length < WINDOW_STEPS) return null;
    const [positive, negative, batch] = [meanOf('meanPositive'), meanOf('meanNegative'), meanOf('meanBatchCosine')];
    const limits = wasCollapsed ? STILL_COLLAPSED : COLLAPSED;
    const hasNoGap = positive - negative < limits.gap;
    lowestBatch = Math.min(lowestBatch, batch);
    const hasSmallGap = hasNoGap || positive - negative < limits.relativeGap * (1 - negative);
    stepsInCone = hasSmallGap && batch > limits.cone ? stepsInCone + 1 : 0;
    const hasNarrowed = wasCollapsed ? stepsInCone > 0 : stepsInCone >= CONE.steps && batch > lowestBatch + CONE.rise;
    const isCollapsed = batch > limits.batch || (hasNoGap && Math.abs(negative) > limits.negative) || hasNarrowed;
    if (isCollapsed === wasCollapsed) return null;
    wasCollapsed = isCollapsed;
    const reason =
      `over the last ${WINDOW_STEPS} steps the mean cosine was ${batch.toFixed(3)} between the images of a batch, ` +
      `${positive.toFixed(3)} for positives and ${negative.toFixed(3)} for negatives`;
    return { isPresent: isCollapsed, reason };
  };
}

/** Detects a run in which no step has had a gradient yet. */
export function noGradientDetector(hasWarned = false): SymptomDetector {
  let [numSteps, hasHadGradient] = [0, false];
  return ({ step, loss, gradientNorm }) => {
    if (hasHadGradient) return null;
    const limit = STEPS_WITHOUT_GRADIENT[step === numSteps ? 'fresh' : 'resumed'];
    hasHadGradient = gradientNorm > NEGLIGIBLE_NORM;
    if (hasHadGradient) {
      return hasWarned ? { isPresent: false, reason: `its norm is ${gradientNorm.toPrecision(3)}` } : null;
    }
    if (hasWarned || ++numSteps < limit) return null;
    hasWarned = true;
    const reason = `the gradient's norm was below ${NEGLIGIBLE_NORM} in all ${limit} steps so far, at a loss of ${loss.toFixed(3)}`;
    return { isPresent: true, reason };
  };
}
