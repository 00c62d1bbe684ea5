import { formatScore } from '@circlet/common/format';

const METRICS = { recallAt1: 'Recall@1', mapAtR: 'mAP@R' } as const;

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
  readonly candidates?: readonly { readonly name: string }[];
}

/** Returns a remark for each baseline that clearly beats the run's model: the model that it started from, and raw pixels. */
export function behindBaselines(report: Scored): string[] {
  const { scores, margins, modelStep, candidates = [] } = report;
  const behind = (baseline: Baseline, name: string, remedy: string): string[] => {
    const lower = Object.entries(METRICS).flatMap(([key, metric]) => {
      const [own, other] = [scores?.[key], report[baseline]?.[key]];
      if (own === undefined || other === undefined) return [];
      const [ownMargin, otherMargin] = [margins?.scores?.[key], margins?.[baseline]?.[key]];
      // This is the interval of a difference of independent scores. Scores on the same classes vary together, so it errs on the wide side.
      const isClear = other - own > Math.hypot(ownMargin ?? 0, otherMargin ?? 0);
      const [ownText, otherText] = [formatScore(own, ownMargin), formatScore(other, otherMargin)];
      return isClear && ownText !== otherText ? [`${metric} (${ownText} against ${otherText})`] : [];
    });
    return lower.length === 0 ? [] : [`This model is behind ${name} in ${lower.join(' and ')}. ${remedy}`];
  };
  const hasCompeted = candidates.some(({ name }) => name.startsWith('pretrained'));
  const keepBetter = hasCompeted
    ? 'It had the better score on the images that chose it.'
    : 'Lower --lr, train on more classes, or pass --set=validation.keepPretrained=true to keep the better model.';
  return [
    ...(modelStep === 0 ? [] : behind('pretrained', 'the model that it started from', keepBetter)),
    ...behind(
      'rawPixels',
      'raw pixels, which need no training,',
      'Train longer, lower --lr, lengthen the warm-up, or start from pretrained weights (--pretrained).',
    ),
  ];
}
