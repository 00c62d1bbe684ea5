import { appendFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { replaceFileSync } from '@circlet/common';
import type { ControlMessage } from '@circlet/protocol';
import type { Report } from '../../output/report.ts';
import { stepRate } from '../../output/step-rate.ts';
import { EVENT_FILE_NAME, TENSORBOARD_FOLDER } from '../../run-folder/file-names.ts';
import { readRecords, restartRecord, scalarsRecord, type StoredRecord, versionRecord } from './event-file.ts';

/** A new file begins after this size, so that a checkpoint uploads little to S3 and a resume rewrites little. */
const FILE_BYTES = 8 * 2 ** 20;
/** After a failed write, such as on a full disk, nothing is written for this long. */
const RETRY_MS = 60_000;

/** Writes a run's scalars for TensorBoard. The steps of each tag only rise. A failed write is only a warning. */
export interface TensorboardLog {
  message(message: ControlMessage): void;
  finish(report: Pick<Report, 'steps' | 'scores' | 'threshold'>): void;
}

export interface TensorboardOptions {
  /** The run's folder. */
  readonly folder: string;
  /** The folder of the run that this one resumes. Its curves up to the resumed step are copied. */
  readonly resumedRun: string | null;
  readonly warn: (text: string) => void;
}

type Scalars = Readonly<Record<string, number>>;

interface OpenFile {
  readonly path: string;
  numBytes: number;
}

export function tensorboardLog({ folder: run, resumedRun, warn }: TensorboardOptions): TensorboardLog {
  const folder = join(run, TENSORBOARD_FOLDER);
  /** The last written step of each group. A group is the prefix of a tag: `train`, `validation`, `verification` or `final`. */
  let lastSteps = new Map<string, number>();
  let file: OpenFile | null = null;
  let failedAtMs: number | null = null;

  /** Removes later steps from the files and a running TensorBoard, and opens a new file. Infinity keeps all steps. */
  function truncateAndOpen(lastKeptStep: number): OpenFile {
    if (!existsSync(folder)) mkdirSync(folder);
    if (resumedRun !== null && eventFiles(folder).length === 0) copyCurves(resumedRun, folder);
    lastSteps = removeStepsAfter(folder, lastKeptStep);
    return openNextFile(folder, lastKeptStep === Infinity ? [] : [restartRecord(lastKeptStep + 1)]);
  }

  function write(group: string, step: number, scalars: Scalars): void {
    if (failedAtMs !== null && Date.now() - failedAtMs < RETRY_MS) return;
    try {
      // After a return to the checkpoint of step 100, step 101 comes again, and the stored steps from 101 on must go.
      const mayRepeatSteps = group === 'train' && (file === null || step <= (lastSteps.get(group) ?? 0));
      if (mayRepeatSteps) file = truncateAndOpen(step - 1);
      // An evaluation may arrive late, so it keeps all stored steps.
      file ??= truncateAndOpen(Infinity);
      // The default is −1 because an evaluation can be at step 0, whereas training steps count from 1.
      if (step <= (lastSteps.get(group) ?? -1)) return;
      if (file.numBytes >= FILE_BYTES) file = openNextFile(folder, []);
      // NaN means that a value was not measured, except for the loss.
      const measured = Object.entries(scalars).filter(([name, value]) => !Number.isNaN(value) || name === 'loss');
      if (measured.length === 0) return;
      const tagged = measured.map(([name, value]) => [`${group}/${name}`, value] as const);
      const record = scalarsRecord(step, tagged);
      appendFileSync(file.path, record);
      file.numBytes += record.length;
      lastSteps.set(group, step);
      failedAtMs = null;
    } catch (error) {
      if (failedAtMs === null)
        warn(`Cannot write to ${folder}: ${(error as Error).message}. TensorBoard will lack some steps.`);
      failedAtMs = Date.now();
      // The file may end in half a record, so nothing more can be appended to it.
      file = null;
    }
  }

  return {
    message({ kind, body }) {
      if (kind === 'progress') {
        write('train', body.step + 1, {
          loss: body.loss,
          learning_rate: body.learningRate,
          gradient_norm: body.gradientNorm,
          images_per_second: stepRate(body),
          positive_similarity: body.meanPositive,
          negative_similarity: body.meanNegative,
        });
      } else if (kind === 'evaluation' && body.what === 'verification') {
        write('verification', body.step, Object.fromEntries(body.scores.map(({ name, value }) => [name, value])));
      } else if (kind === 'evaluation' && (body.what === 'validation' || body.what === 'unseen')) {
        // `unseen` means the held-out images. Only the final evaluation has a similarity threshold. It may use other
        // images or earlier weights than the validations, so `finish` writes it under its own tags.
        if (body.threshold !== undefined) return;
        write('validation', body.step, Object.fromEntries(body.scores.map(({ name, value }) => [name, value])));
      }
    },
    finish({ steps, scores, threshold }) {
      if (scores === null) return;
      const { value = NaN, falseAcceptRate = NaN, falseRejectRate = NaN } = threshold ?? {};
      write('final', steps, { ...scores, threshold: value, falseAcceptRate, falseRejectRate });
    },
  };
}

function openNextFile(folder: string, firstRecords: readonly Buffer[]): OpenFile {
  const lastNumber = Number(EVENT_FILE_NAME.exec(eventFiles(folder).at(-1) ?? '')?.[1] ?? 0);
  const path = join(folder, `events.out.tfevents.${String(lastNumber + 1).padStart(6, '0')}.circlet`);
  writeFileSync(path, Buffer.concat([versionRecord(), ...firstRecords]), { flag: 'wx' });
  return { path, numBytes: 0 };
}

/** Copies the event files of a resumed run, without its final scores. */
function copyCurves(resumedRun: string, folder: string): void {
  const source = join(resumedRun, TENSORBOARD_FOLDER);
  for (const name of eventFiles(source)) {
    const records = readRecords(readFileSync(join(source, name))).filter(({ group }) => group !== 'final');
    writeRecords(join(folder, name), records);
  }
}

function eventFiles(folder: string): string[] {
  const names = existsSync(folder) ? readdirSync(folder) : [];
  return names.filter((name) => EVENT_FILE_NAME.test(name)).sort();
}

function writeRecords(path: string, records: readonly StoredRecord[]): void {
  replaceFileSync(path, (partial) => writeFileSync(partial, Buffer.concat(records.map(({ bytes }) => bytes))));
}

/** Trims the newest files, back to the first that has an earlier training step. Returns the last remaining step of each group. */
function removeStepsAfter(folder: string, step: number): Map<string, number> {
  const lastSteps = new Map<string, number>();
  for (const name of eventFiles(folder).reverse()) {
    const bytes = readFileSync(join(folder, name));
    // A record without a group, such as the file's version, holds no scalars and always stays.
    const kept = readRecords(bytes).filter((record) => record.group === null || record.step <= step);
    if (kept.reduce((sum, record) => sum + record.bytes.length, 0) < bytes.length)
      writeRecords(join(folder, name), kept);
    for (const { group, step: at } of kept)
      if (group !== null) lastSteps.set(group, Math.max(at, lastSteps.get(group) ?? 0));
    if (lastSteps.has('train')) break;
  }
  return lastSteps;
}
