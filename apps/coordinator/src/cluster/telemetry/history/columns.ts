import type { Row } from '@circlet/dashboard';
import type { ControlBodies } from '@circlet/protocol';
import { stepRate } from '../../output/step-rate.ts';

/**
 * The columns of the training curves, and how each is merged when neighboring rows are combined to bound their number.
 * `step` counts from 1. `positive5` is the 5th percentile of the cosine similarity of same-class pairs, and so on.
 */
export const HISTORY_COLUMNS = {
  step: 'last',
  /** The time since training started. */
  seconds: 'last',
  workers: 'last',
  loss: 'mean',
  lossLeast: 'least',
  lossMost: 'most',
  learningRate: 'last',
  gradientNorm: 'mean',
  imagesPerSecond: 'mean',
  meanPositive: 'mean',
  meanNegative: 'mean',
  positive5: 'mean',
  positive25: 'mean',
  positive50: 'mean',
  positive75: 'mean',
  positive95: 'mean',
  negative5: 'mean',
  negative25: 'mean',
  negative50: 'mean',
  negative75: 'mean',
  negative95: 'mean',
} as const;

export type HistoryRow = Row<typeof HISTORY_COLUMNS>;

/** Converts a step's report to a row. The percentiles are NaN on steps that did not measure them. */
export function historyRow(progress: ControlBodies['progress'], seconds: number, workers: number): HistoryRow {
  const { step, loss, learningRate, gradientNorm, meanPositive, meanNegative } = progress;
  const positive = (index: number): number => progress.positiveQuantiles[index] ?? NaN;
  const negative = (index: number): number => progress.negativeQuantiles[index] ?? NaN;
  // The fields are written out, because building the row with spreads takes 20 µs instead of 0.1.
  return {
    step: step + 1,
    seconds,
    workers,
    loss,
    lossLeast: loss,
    lossMost: loss,
    learningRate,
    gradientNorm,
    imagesPerSecond: stepRate(progress),
    meanPositive,
    meanNegative,
    positive5: positive(0),
    positive25: positive(1),
    positive50: positive(2),
    positive75: positive(3),
    positive95: positive(4),
    negative5: negative(0),
    negative25: negative(1),
    negative50: negative(2),
    negative75: negative(3),
    negative95: negative(4),
  };
}
