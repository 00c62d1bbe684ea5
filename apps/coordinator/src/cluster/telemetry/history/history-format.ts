import { setImmediate as nextTurn } from 'node:timers/promises';
import { type Columns, SCORE_COLUMNS, type SeriesData, shortColumns, type VerificationRow } from '@circlet/dashboard';
import * as z from 'zod';
import { parseJson } from '../../run-folder/json-file.ts';
import { STEP_TIME, type StepTime } from '../../run-folder/step-time.ts';
import { HISTORY_COLUMNS } from './columns.ts';
import { MAX_HISTORY_ROWS } from './limits.ts';

/**
 * The content of history.json: a run's training curves, and the work that it took. Long curves are downsampled: each
 * row merges `stride` original rows, except the last row, which merges `lastCount`.
 */
export interface RunHistory {
  readonly steps: SeriesData<typeof HISTORY_COLUMNS>;
  readonly validations: SeriesData<typeof SCORE_COLUMNS>;
  /** This is absent if the run has scored no verification set. */
  readonly verifications?: readonly VerificationRow[] | undefined;
  /** Whether `validations` shows validation classes, and not the held-out ones. */
  readonly hasValidationClasses?: boolean | undefined;
  readonly work: HistoryWork;
}

/** The totals of all of a run's jobs. Earlier releases did not write the optional fields. */
export interface HistoryWork {
  /** The images of all steps, including repeated ones. */
  readonly images: number;
  /** The images of the steps that were lost in a return to a checkpoint. */
  readonly repeatedImages?: number | undefined;
  /** The images of the last step. A resume may change that number. */
  readonly lastBatchSize?: number | undefined;
  /** The sum of the jobs' training times. */
  readonly trainSeconds?: number | undefined;
  /** The training time, summed over the workers. */
  readonly workerSeconds: number;
  /** The CPU time, `flops` and `limitPerWorker` come from the workers' reports, and are null if they are unknown. */
  readonly processorSeconds: number | null;
  readonly flops: number | null;
  /** The measured peak FLOP/s of a worker's hardware, averaged over the workers. */
  readonly limitPerWorker: number | null;
  /** Rank 0's time in each phase. */
  readonly phaseSeconds: Readonly<Record<string, number>>;
  readonly stepTime?: StepTime | undefined;
  /** The last job's part of `stepTime`. */
  readonly jobStepTime?: StepTime | undefined;
  /** The totals of the jobs before the last one. A coordinator that takes that job over adds its workers' reports to them. */
  readonly earlierJobs?: JobTotals | undefined;
}

export interface JobTotals extends Pick<HistoryWork, 'processorSeconds' | 'flops'> {
  readonly trainSeconds: number;
}

export const NO_WORK: HistoryWork = {
  images: 0,
  workerSeconds: 0,
  processorSeconds: 0,
  flops: 0,
  limitPerWorker: null,
  phaseSeconds: {},
};

/**
 * Serializes the history as JSON, with null for non-finite values. It yields to the event loop after each column,
 * because doing all at once would keep workers waiting for tens of milliseconds.
 */
export async function formatHistory({ steps, validations, ...rest }: RunHistory): Promise<string> {
  const series = [await formatSeries(steps), await formatSeries(validations)];
  return `{"format":1,"steps":${series[0]},"validations":${series[1]},${JSON.stringify(rest).slice(1)}\n`;
}

async function formatSeries<C extends Columns>(series: SeriesData<C>): Promise<string> {
  const { stride, lastCount } = series;
  const texts: string[] = [];
  // `shortColumns` rounds all values but the steps to six significant digits, which keeps the file small.
  for (const [name, values] of shortColumns(series)) {
    texts.push(`${JSON.stringify(name)}:${JSON.stringify(values)}`);
    await nextTurn();
  }
  return `{"stride":${stride},"lastCount":${lastCount},"columns":{${texts.join(',')}}}`;
}

/** Parses and validates history.json. @throws UsageError */
export function parseHistory(text: string, path: string): RunHistory {
  const remedy = 'move the file away to build the report without curves';
  const history = parseJson(text, path, { what: 'the history of a run', schema, remedy });
  return { ...history, work: withPauses(history.work) };
}

/** An earlier release has recorded the pauses between steps only among the phases. */
function withPauses(work: HistoryWork): HistoryWork {
  if (work.stepTime === undefined) return work;
  const { validation = 0, checkpoint = 0, 'replica audit': audit = 0 } = work.phaseSeconds;
  return { ...work, stepTime: { validation, checkpoint: checkpoint + audit, ...work.stepTime } };
}

const amount = z.number().nonnegative();
const numberOrNaN = z.union([z.number(), z.null().transform(() => NaN)]);

/** Returns the schema of a series, whose columns must have equal lengths. */
function seriesSchema<C extends Columns>(columns: C) {
  const named = Object.fromEntries(
    Object.keys(columns).map((name) => [name, z.array(numberOrNaN).max(MAX_HISTORY_ROWS)]),
  );
  return z
    .object({ stride: z.int().positive(), lastCount: z.int().positive(), columns: z.object(named) })
    .refine((series) => new Set(Object.values(series.columns).map(({ length }) => length)).size <= 1, {
      message: 'columns of different lengths',
    })
    .transform((series) => series as unknown as SeriesData<C>);
}

const schema = z.object({
  format: z.literal(1),
  steps: seriesSchema(HISTORY_COLUMNS),
  validations: seriesSchema(SCORE_COLUMNS),
  verifications: z
    .array(z.object({ step: amount, accuracies: z.array(z.object({ name: z.string(), value: numberOrNaN })) }))
    .max(MAX_HISTORY_ROWS)
    .optional(),
  hasValidationClasses: z.boolean().optional(),
  work: z.object({
    images: amount,
    repeatedImages: amount.optional(),
    lastBatchSize: amount.optional(),
    trainSeconds: amount.optional(),
    workerSeconds: amount,
    processorSeconds: amount.nullable(),
    flops: amount.nullable(),
    limitPerWorker: amount.nullable(),
    phaseSeconds: z.record(z.string(), amount),
    stepTime: STEP_TIME.optional(),
    jobStepTime: STEP_TIME.optional(),
    earlierJobs: z
      .object({ trainSeconds: amount, processorSeconds: amount.nullable(), flops: amount.nullable() })
      .optional(),
  }),
});
