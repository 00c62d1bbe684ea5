import type { Colours } from '../colours.ts';
import { byId } from '../element.ts';
import type { PageState } from '../page-state.ts';
import { figure, score } from '../format.ts';
import { type Curve, curve } from './curve.ts';

/** Plots the loss, validation scores, throughput and learning rate. */
export function curves(
  colours: Colours,
  announce: (text: string) => void,
): { show(page: PageState): void; repaint(): void } {
  const shared = { colours, announce, range: null, empty: 'Nothing is trained yet.' };
  const loss = curve({ ...shared, title: 'Loss', colour: 'loss', format: figure, hasBand: true });
  const recall = curve({
    ...shared,
    title: 'Validation Recall@1',
    colour: 'recall',
    format: score,
    hasPoints: true,
    empty: 'No validation has run yet.',
  });
  const speed = curve({
    ...shared,
    title: 'Images per second, without pauses',
    colour: 'speed',
    format: figure,
    startsAtZero: true,
  });
  const rate = curve({ ...shared, title: 'Learning rate', colour: 'rate', format: figure, startsAtZero: true });
  const fixedCurves: readonly Curve[] = [loss, recall, speed, rate];
  byId('curves').append(...fixedCurves.map(({ root }) => root));
  /** A verification set gets its curve with its first score. */
  const accuracies = new Map<string, Curve>();
  const show = ({ live, steps }: PageState): void => {
    if (live === null) return;
    const { markers, scores, verifications, rawPixels: rawPixelRecallAt1, run, status } = live;
    // Once a tenth of the run is done, the axis extends to its last step.
    const total = run?.totalSteps ?? 0;
    const trained = steps.column('step');
    const first = trained[0] ?? 0;
    const last = status.steps * 10 >= total ? total : (trained.at(-1) ?? 0);
    const xAxis = { steps: trained, markers, span: [first, Math.max(first + 1, last)] as const };
    // In a long run each point merges `stride` steps, whose lowest and highest loss are drawn as a band.
    const band = steps.stride > 1 ? { least: steps.column('lossLeast'), most: steps.column('lossMost') } : {};
    const level = rawPixelRecallAt1 === null ? {} : { level: { value: rawPixelRecallAt1, name: 'raw pixels' } };
    const { step, recallAt1 } = scores.columns;
    loss.show({ ...xAxis, values: steps.column('loss'), ...band });
    recall.show({ ...xAxis, steps: step, values: recallAt1, ...level });
    speed.show({ ...xAxis, values: steps.column('imagesPerSecond') });
    rate.show({ ...xAxis, values: steps.column('learningRate') });
    for (const { name } of verifications.at(-1)?.accuracies ?? []) {
      const plot =
        accuracies.get(name) ??
        curve({ ...shared, title: `Accuracy on ${name}`, colour: 'recall', format: score, hasPoints: true });
      if (!accuracies.has(name)) byId('curves').append(plot.root);
      accuracies.set(name, plot);
      const points = verifications.flatMap((row) =>
        row.accuracies.filter((each) => each.name === name).map(({ value }) => ({ step: row.step, value })),
      );
      plot.show({ ...xAxis, steps: points.map((point) => point.step), values: points.map(({ value }) => value) });
    }
  };
  return { show, repaint: () => [...fixedCurves, ...accuracies.values()].forEach((plot) => plot.repaint()) };
}
