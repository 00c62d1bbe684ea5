const METRICS = { recallAt1: 'Recall@1', mapAtR: 'mAP@R' } as const;

type Scores = Readonly<Record<string, number>> | null;

/** The keys of a run's report that compare its model with the baselines. */
interface Scored {
  readonly scores: Scores;
  readonly pretrained?: Scores;
  readonly rawPixels: Scores;
  readonly modelStep: number;
  readonly candidates?: readonly { readonly name: string }[];
}

/** Returns a remark for each baseline that beats the run's model: the model that it started from, and raw pixels. */
export function behindBaselines({
  scores,
  pretrained = null,
  rawPixels,
  modelStep,
  candidates = [],
}: Scored): string[] {
  const behind = (baseline: Scores, name: string, remedy: string): string[] => {
    const lower = Object.entries(METRICS).flatMap(([key, metric]) => {
      const [own, other] = [scores?.[key], baseline?.[key]].map((score) => score?.toFixed(3));
      return Number(own) < Number(other) ? [`${metric} (${own} against ${other})`] : [];
    });
    return lower.length === 0 ? [] : [`This model is behind ${name} in ${lower.join(' and ')}. ${remedy}`];
  };
  const hasCompeted = candidates.some(({ name }) => name.startsWith('pretrained'));
  const keepBetter = hasCompeted
    ? 'It had the better score on the images that chose it.'
    : 'Lower --lr, train on more classes, or pass --set=validation.keepPretrained=true to keep the better model.';
  return [
    ...behind(modelStep === 0 ? null : pretrained, 'the model that it started from', keepBetter),
    ...behind(
      rawPixels,
      'raw pixels, which need no training,',
      'Train longer, lower --lr, lengthen the warm-up, or start from pretrained weights (--pretrained).',
    ),
  ];
}
