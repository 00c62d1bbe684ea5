import { commandLine } from '@circlet/common';
import { formatScore } from '@circlet/common/format';

const METRICS = { recallAt1: 'Recall@1', mapAtR: 'mAP@R' } as const;

/** A lead over raw pixels counts if it closes this share of their gap to a perfect score, or doubles their score. */
const MIN_SHARE_OF_GAP = 0.05;

type Scores = Readonly<Record<string, number>> | null;
type Baseline = 'pretrained' | 'rawPixels';

/** The keys of a run's report that compare its model with the baselines. */
interface Scored {
  readonly scores: Scores;
  readonly pretrained?: Scores;
  readonly rawPixels: Scores;
  /** The half-widths of the 95% confidence intervals. */
  readonly margins?: Readonly<Record<'scores' | Baseline, Scores>> | undefined;
  readonly modelStep: number;
  readonly scheduledSteps?: number;
  readonly candidates?: readonly { readonly name: string }[];
}

interface Comparison {
  readonly text: string;
  readonly isBehind: boolean;
  /** Whether the model is clearly and notably better, or cannot be. */
  readonly isAhead: boolean;
}

/** Returns a remark if the model that the run started from clearly beats its model, and one unless that clearly beats raw pixels. */
export function behindBaselines(report: Scored): string[] {
  const { modelStep, candidates = [] } = report;
  const remarks: string[] = [];
  const list = (comparisons: readonly Comparison[]): string => comparisons.map(({ text }) => text).join(' and ');
  // `circlet train` lets the pretrained model compete with the trained one.
  const hasCompeted = candidates.some(({ name }) => name.startsWith('pretrained'));

  const behindStart = modelStep === 0 ? [] : compare(report, 'pretrained').filter(({ isBehind }) => isBehind);
  if (behindStart.length > 0) {
    const remedy = hasCompeted
      ? 'It had the better score on the images that chose it.'
      : 'Go on using that model, or train again with a lower --lr or more classes.';
    remarks.push(`This model is behind the model that it started from in ${list(behindStart)}. ${remedy}`);
  }

  const withPixels = compare(report, 'rawPixels');
  const behindPixels = withPixels.filter(({ isBehind }) => isBehind);
  const otherRecipe = hasCompeted
    ? 'Train longer, or start from another model (--pretrained).'
    : `With few photos, try ${commandLine('train')} PHOTOS, which chooses how to fine-tune a pretrained model. Otherwise train longer, lower --lr, or lengthen the warm-up.`;
  const remedy = report.scheduledSteps === undefined ? otherRecipe : 'Train the whole schedule first.';
  if (behindPixels.length > 0) {
    remarks.push(`This model is behind raw pixels, which need no training, in ${list(behindPixels)}. ${remedy}`);
  } else if (withPixels.length > 0 && !withPixels.some(({ isAhead }) => isAhead)) {
    remarks.push(
      `This model is not clearly better than raw pixels, which need no training, in ${list(withPixels)}. ${remedy}`,
    );
  }
  return remarks;
}

function compare(report: Scored, baseline: Baseline): Comparison[] {
  const { scores, margins } = report;
  return Object.entries(METRICS).flatMap(([key, metric]) => {
    const [own, other] = [scores?.[key], report[baseline]?.[key]];
    if (own === undefined || other === undefined) return [];
    const [ownMargin, otherMargin] = [margins?.scores?.[key], margins?.[baseline]?.[key]];
    // This is the interval of a difference of independent scores. Scores on the same classes vary together, so it errs on the wide side.
    const interval = Math.hypot(ownMargin ?? 0, otherMargin ?? 0);
    const [ownText, otherText] = [formatScore(own, ownMargin), formatScore(other, otherMargin)];
    return {
      text: `${metric} (${ownText} against ${otherText})`,
      isBehind: other - own > interval && ownText !== otherText,
      isAhead: own === 1 || own - other > Math.max(interval, Math.min(other, MIN_SHARE_OF_GAP * (1 - other))),
    };
  });
}
