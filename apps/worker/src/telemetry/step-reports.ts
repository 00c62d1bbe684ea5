import type { RetrievalScores } from '@circlet/evaluation';
import { SIMILARITY_QUANTILES } from '@circlet/protocol';
import type { Recipe } from '@circlet/recipe';
import type { AnchorSimilarities } from '@circlet/training';
import type { TrainingData } from '@circlet/training/loader';
import type { ControlLink } from '../control/control-link.ts';
import type { StepResult } from '../loop/step-result.ts';
import type { TrainingLoop } from '../loop/training-loop.ts';
import type { FlightRecord } from './flight-record.ts';
import type { WorkerMetrics } from './metrics.ts';
import { scoresMessage } from './score-messages.ts';
import type { StepTimeline } from './step-timeline.ts';
import { secondsInCollectives, type StepTimingReporter } from './step-timing/report-step-timing.ts';

export interface StepReporting extends Pick<TrainingLoop, 'onLoaded' | 'onStep' | 'onSkipped'> {
  /** Reports a validation's metrics and returns them. */
  onValidated(step: number, scores: RetrievalScores | null): void;
}

/** The recorders on this worker that observe each step. */
export interface StepObservers {
  readonly metrics: WorkerMetrics;
  /** This is null if no timeline was requested. */
  readonly timeline: StepTimeline | null;
  /** The log of the last operations, which explains hangs. */
  readonly flight: FlightRecord;
  readonly stepTiming: StepTimingReporter;
}

/** A message lists at most this many images, which is about 100 kB of its 1 MiB limit for usual file names. */
const MAX_IMAGES_PER_MESSAGE = 512;

/**
 * Returns the training loop's callbacks, which report each step to the metrics, the timeline and, on rank 0, the
 * coordinator. Every rank reports corrupt images and skipped batches, because each knows only its own micro-batches.
 *
 * @param local - This rank, with its number of images and floating-point operations in a step that is not frozen.
 */
export function stepReporting(
  link: ControlLink,
  { metrics, timeline, flight, stepTiming }: StepObservers,
  data: TrainingData,
  recipe: Recipe,
  local: { readonly images: number; readonly rank: number; readonly flops: number },
): StepReporting {
  const { images, rank } = local;
  const isRankZero = rank === 0;
  let lastReportMs: number | undefined;
  return {
    onLoaded() {
      // These are the corrupt images that the loader has replaced since the last call.
      const replaced = data.takeReplaced();
      for (let first = 0; first < replaced.length; first += MAX_IMAGES_PER_MESSAGE) {
        link.send('imagesReplaced', { images: replaced.slice(first, first + MAX_IMAGES_PER_MESSAGE) });
      }
    },
    onStep({ step, batch, pending, seconds }: StepResult) {
      const { loss, learningRate, gradientNorm, statistics, similarities } = pending;
      const flops = pending.flops ?? 0;
      const numUnreadableImages = data.skipped.length;
      const communication = communicationTimes(pending);
      metrics.step({
        ...communication,
        seconds,
        loss,
        learningRate,
        images,
        skipped: numUnreadableImages,
        flops,
      });
      timeline?.applied(step, pending);
      // Only a compilation overrides a phase.
      const hasCompiled = flight.wasOverridden(pending.beginMs - 1000 * (seconds['waiting for data'] ?? 0));
      stepTiming.step(step, seconds, pending, { images, hasCompiled });
      if (!isRankZero) return;
      const isWarmUp = lastReportMs === undefined || flight.wasOverridden(lastReportMs);
      lastReportMs = performance.now();
      link.send('progress', {
        step,
        epoch: data.epochAfter(step + 1),
        loss,
        learningRate,
        gradientNorm,
        images: recipe.batch.global,
        seconds: Object.entries(seconds).map(([phase, value]) => ({ phase, seconds: value })),
        waitedSeconds: communication.waitedSeconds,
        meanPositive: statistics.meanPositive,
        meanNegative: statistics.meanNegative,
        meanBatchCosine: pending.meanBatchCosine ?? 0,
        batch,
        frozenStepsLeft: Math.max(0, recipe.freezeBackbone.steps - step - 1),
        frozenSaving: flops > 0 ? 1 - flops / local.flops : 0,
        isWarmUp,
        positiveQuantiles: quantilesOf(similarities, 'positive'),
        negativeQuantiles: quantilesOf(similarities, 'negative'),
      });
    },
    onSkipped({ step, batch, pending: { loss, gradientNorm }, microBatches }) {
      metrics.batchSkipped();
      const { items } = data.split.train;
      const imageIds = microBatches.flatMap((microBatch) =>
        [...microBatch.items].map((item) => items.at(item)?.id ?? ''),
      );
      // One message is sent even if there are no images to list.
      for (let first = 0; first < Math.max(1, imageIds.length); first += MAX_IMAGES_PER_MESSAGE) {
        const part = imageIds.slice(first, first + MAX_IMAGES_PER_MESSAGE);
        link.send('batchRefused', { step, batch, rank, loss, gradientNorm, images: part });
      }
    },
    onValidated(step, scores) {
      if (scores === null) return;
      const { split, validation } = data;
      const message =
        validation === null
          ? scoresMessage('unseen', step, scores, split)
          : scoresMessage('validation', step, scores, { ...split, unseen: validation.dataset });
      link.send('evaluation', message);
    },
  };
}

function communicationTimes({ seconds, exchanges }: StepResult['pending']) {
  return {
    allReduceSeconds: seconds.allReduce,
    hiddenSeconds: seconds.allReduceHidden,
    waitedSeconds: secondsInCollectives({ seconds, exchanges }),
  };
}

/** Returns the linearly interpolated quantiles of a sample's positive or negative similarities, if it has any. */
export function quantilesOf(
  sample: readonly AnchorSimilarities[] | null,
  kind: keyof AnchorSimilarities,
): readonly number[] {
  const sorted = Float64Array.from((sample ?? []).flatMap((anchor) => anchor[kind])).sort();
  if (sorted.length === 0) return [];
  return SIMILARITY_QUANTILES.map((quantile) => {
    const at = quantile * (sorted.length - 1);
    const [low = 0, high = 0] = [sorted[Math.floor(at)], sorted[Math.ceil(at)]];
    return low + (high - low) * (at - Math.floor(at));
  });
}
