import type { ControlBodies } from '@circlet/protocol';

/** The similarities are averaged over this many steps. */
const WINDOW_STEPS = 20;
/** Embeddings count as collapsed if the mean |s_n| is above `negative` and the mean s_p − s_n is below `gap`. */
const COLLAPSED = { negative: 0.95, gap: 0.01 };
/** They count as collapsed until these wider limits are left, so that noise does not repeat the warning. */
const STILL_COLLAPSED = { negative: 0.9, gap: 0.03 };

type StepSimilarities = Pick<ControlBodies['progress'], 'meanPositive' | 'meanNegative'>;

/** The embeddings have collapsed, or have recovered. The similarities are means over the window. */
export interface CollapseChange extends StepSimilarities {
  readonly isCollapsed: boolean;
}

/**
 * Detects embedding collapse: all images map to nearly one direction, so positives are no closer than negatives. With a class-level
 * loss, the class weights may also all point away from that direction, and s_n is near −1.
 *
 * @returns A function that takes each step's mean cosines, and returns null unless the verdict changes.
 */
export function collapseDetector(): (step: StepSimilarities) => CollapseChange | null {
  const window: StepSimilarities[] = [];
  let wasCollapsed = false;
  const meanOf = (key: keyof StepSimilarities): number =>
    window.reduce((sum, step) => sum + step[key], 0) / window.length;
  return (step) => {
    window.push(step);
    if (window.length > WINDOW_STEPS) window.shift();
    if (window.length < WINDOW_STEPS) return null;
    const [meanPositive, meanNegative] = [meanOf('meanPositive'), meanOf('meanNegative')];
    const limits = wasCollapsed ? STILL_COLLAPSED : COLLAPSED;
    const isCollapsed = Math.abs(meanNegative) > limits.negative && meanPositive - meanNegative < limits.gap;
    if (isCollapsed === wasCollapsed) return null;
    wasCollapsed = isCollapsed;
    return { isCollapsed, meanPositive, meanNegative };
  };
}

export function describeCollapse({ meanPositive, meanNegative }: StepSimilarities): string {
  const [positive, negative] = [meanPositive.toFixed(3), meanNegative.toFixed(3)];
  return `over the last ${WINDOW_STEPS} steps the mean cosine was ${positive} for positives and ${negative} for negatives`;
}
