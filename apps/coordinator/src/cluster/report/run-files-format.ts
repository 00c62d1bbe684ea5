import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isThreshold, type Threshold } from '@circlet/common/threshold';
import * as z from 'zod';
import type { WorkerDevice } from '../run-folder/worker-devices.ts';
import type { Report } from '../output/report.ts';
import { readJsonFile } from '../run-folder/json-file.ts';
import { MAX_REPORT_BYTES } from '../run-folder/limits.ts';

/**
 * The fields of report.json, a run's results, that the HTML report uses. Files of earlier releases lack some.
 *
 * All metrics are measured on held-out images. `modelStep` is the step of the saved weights.
 */
export type StoredReport = Pick<
  Report,
  | 'complete'
  | 'steps'
  | 'epochs'
  | 'workers'
  | 'threadsPerWorker'
  | 'precision'
  | 'trainSeconds'
  | 'imagesPerSecond'
  | 'scores' // These are the saved model's metrics.
  | 'pretrained' // These are the initial weights' metrics.
  | 'trained' // These are the fine-tuned model's metrics, if the run saved the pretrained backbone instead.
  | 'rawPixels' // These are the metrics of a baseline that uses pixels as embeddings.
  | 'margins' // These are the half-widths of the 95% confidence intervals of the four above.
  | 'cmc'
  | 'threshold' // Two images match from this similarity on.
  | 'conventions' // These footnotes say how the metrics were computed.
  | 'parameters'
  | 'engine' // This describes the backend that ran the model.
  | 'versions'
  | 'data'
> & {
  readonly modelStep: number | null;
  readonly verification?: Report['verification'] | undefined;
  readonly lastVerification?: Report['lastVerification'] | undefined;
};

/** The fields of run.json, which records a run's start, that the report uses. `circlet` and `node` are versions. */
export interface StoredStart {
  readonly circlet: string;
  readonly node: string;
  readonly workers: number;
  readonly threadsPerWorker: number | null;
  readonly gpus: readonly (string | number)[];
  /** Each worker's hardware, if recorded. `decoders` are image-decoding processes; `untilStep` is when it left. */
  readonly devices?: readonly WorkerDevice[] | undefined;
  readonly resumedFrom: string | null;
  readonly forkedFrom?: string | undefined;
  readonly forkedAtStep?: number | undefined;
  readonly codeHash?: string | undefined;
  readonly startedAt: string;
}

const number = z.number();
const texts = z.array(z.string());
const byName = z.record(z.string(), number);
const scores = byName.nullable().default(null);
const accuracies = z.object({ step: number, scores: byName, margins: byName }).optional();

const reportSchema: z.ZodType<StoredReport> = z.object({
  complete: z.boolean(),
  steps: number,
  epochs: number,
  workers: number,
  trainSeconds: number,
  imagesPerSecond: number,
  threadsPerWorker: number.nullable().default(null),
  modelStep: number.nullable().default(null),
  precision: z.string(),
  engine: z.string(),
  parameters: number,
  scores,
  pretrained: scores,
  trained: scores,
  rawPixels: scores,
  conventions: texts.default([]),
  margins: z.object({ scores, pretrained: scores, trained: scores, rawPixels: scores }).optional(),
  cmc: z.object({ scores: z.array(number), rawPixels: z.array(number) }).optional(),
  verification: accuracies,
  lastVerification: accuracies,
  threshold: z.custom<Threshold>(isThreshold).nullable().default(null),
  versions: z.object({ circlet: z.string(), node: z.string() }),
  data: z.object({ classes: number, images: number, notes: texts, skipped: texts }),
});

const device: z.ZodType<WorkerDevice> = z.object({
  rank: number,
  host: z.string(),
  device: z.string(),
  gpu: z.object({ id: z.string(), uuid: z.string(), name: z.string() }).nullable(),
  precision: z.string(),
  emulatedBf16: z.boolean(),
  tf32: z.boolean(),
  decoders: number,
  numaNode: number.nullable(),
  untilStep: number.optional(),
});

const startSchema: z.ZodType<StoredStart> = z.object({
  circlet: z.string(),
  node: z.string(),
  startedAt: z.string(),
  workers: number,
  threadsPerWorker: number.nullable().default(null),
  gpus: z.array(z.union([z.string(), number])).default([]),
  devices: z.array(device).optional(),
  forkedFrom: z.string().optional(),
  forkedAtStep: number.optional(),
  codeHash: z.string().optional(),
  resumedFrom: z.string().nullable().default(null),
});

/** Reads report.json, or returns null if it does not exist. @throws UsageError when it is invalid */
export function readStoredReport(path: string): StoredReport | null {
  return read(path, reportSchema, 'the report');
}

/** Reads run.json, or returns null if it does not exist. @throws UsageError when it is invalid */
export function readStoredStart(path: string): StoredStart | null {
  return read(path, startSchema, 'the run.json');
}

/** Returns the devices that a run has recorded. A damaged run.json has none, so that the run can still resume. */
export function storedDevices(run: string): readonly WorkerDevice[] {
  try {
    return readStoredStart(join(run, 'run.json'))?.devices ?? [];
  } catch {
    return [];
  }
}

function read<T>(path: string, schema: z.ZodType<T>, what: string): T | null {
  if (!existsSync(path)) return null;
  const remedy = 'restore the file or move it away';
  return readJsonFile(path, { what: `${what} of a run`, maxBytes: MAX_REPORT_BYTES, schema, remedy });
}
