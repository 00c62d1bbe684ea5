import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { writeWhole } from '@circlet/common';
import { appendRecord, backgroundWriter } from '@circlet/common/internal';
import { mkdir } from '@circlet/common/internal/files';
import { monotonicMs } from '@circlet/common/internal/clocks';
import type { ControlMessage } from '@circlet/protocol';
import { EVENT_FILE_NAME, TENSORBOARD_FOLDER } from '../../run-folder/file-names.ts';
import { type FinalReport, finalScalars, type Hyperparameters, scalarsOf, type StepScalars } from '../scalars.ts';
import {
  hyperparametersRecord,
  readRecords,
  restartRecord,
  scalarsRecord,
  type StoredRecord,
  versionRecord,
} from './event-file.ts';

/** A new file begins after this size, so that a checkpoint uploads little to S3 and a resume rewrites little. */
const FILE_BYTES = 8 * 2 ** 20;
/** TensorBoard keeps the first hyperparameters that it reads, so they have the first file, which a resume rewrites. */
const HYPERPARAMETERS_FILE = 'events.out.tfevents.000000.circlet';
/** Each write opens the file and checks the run's lock, which is too much for every step of a GPU. */
const WRITE_INTERVAL_MS = 1_000;
/** After a failed write, such as on a full disk, nothing is written for this long. */
const RETRY_MS = 60_000;
/** This many steps may wait for a disk that stalls or fails. Any further ones are dropped. */
const MAX_PENDING_STEPS = 20_000;

/** Writes a run's scalars for TensorBoard in the background. The steps of each tag only rise. A failed write is only a warning. */
export interface TensorboardLog {
  message(message: ControlMessage): void;
  finish(report: FinalReport): void;
}

export interface TensorboardOptions {
  /** The run's folder. */
  readonly folder: string;
  /** The folder of the run that this one resumes. Its curves up to the resumed step are copied. */
  readonly resumedRun: string | null;
  /** Is called at the first step, when the workers have decided the recipe's automatic values. */
  readonly hyperparameters: () => Hyperparameters;
  readonly warn: (text: string) => void;
}

interface OpenFile {
  readonly path: string;
  numBytes: number;
}

export function tensorboardLog({ folder: run, resumedRun, hyperparameters, warn }: TensorboardOptions): TensorboardLog {
  const folder = join(run, TENSORBOARD_FOLDER);
  /** The last written step of each group. A group is the prefix of a tag: `train`, `validation`, `verification` or `final`. */
  let lastSteps = new Map<string, number>();
  let file: OpenFile | null = null;
  let failedAtMs: number | null = null;
  const pending: StepScalars[] = [];

  /** Removes later steps from the files and a running TensorBoard, and opens a new file. Infinity keeps all steps. */
  async function truncateAndOpen(lastKeptStep: number): Promise<OpenFile> {
    await mkdir(folder, { recursive: true });
    if (resumedRun !== null && (await eventFiles(folder)).length === 0) await copyCurves(resumedRun, folder);
    if (file === null) {
      const records = [versionRecord(), hyperparametersRecord(hyperparameters())];
      await writeWhole(join(folder, HYPERPARAMETERS_FILE), Buffer.concat(records));
    }
    lastSteps = await removeStepsAfter(folder, lastKeptStep);
    return await openNextFile(folder, lastKeptStep === Infinity ? [] : [restartRecord(lastKeptStep + 1)]);
  }

  async function writeSteps(steps: readonly StepScalars[]): Promise<void> {
    const records: Buffer[] = [];
    const append = async (): Promise<void> => {
      if (file !== null && records.length > 0) await appendRecord(file.path, Buffer.concat(records.splice(0)));
    };
    for (const { group, step, scalars } of steps) {
      // After a return to the checkpoint of step 100, step 101 comes again, and the stored steps from 101 on must go.
      const mayRepeatSteps = group === 'train' && (file === null || step <= (lastSteps.get(group) ?? 0));
      if (mayRepeatSteps || (file?.numBytes ?? 0) >= FILE_BYTES) await append();
      if (mayRepeatSteps) file = await truncateAndOpen(step - 1);
      // An evaluation may arrive late, so it keeps all stored steps.
      file ??= await truncateAndOpen(Infinity);
      // The default is −1 because an evaluation can be at step 0, whereas training steps count from 1.
      if (step <= (lastSteps.get(group) ?? -1)) continue;
      if (file.numBytes >= FILE_BYTES) file = await openNextFile(folder, []);
      const measured = Object.entries(scalars).filter(([name, value]) => !Number.isNaN(value) || name === 'loss');
      if (measured.length === 0) continue;
      const tagged = measured.map(([name, value]) => [`${group}/${name}`, value] as const);
      const record = scalarsRecord(step, tagged);
      records.push(record);
      file.numBytes += record.length;
      lastSteps.set(group, step);
    }
    await append();
  }

  const write = backgroundWriter(
    folder,
    async () => {
      const steps = [...pending];
      try {
        await writeSteps(steps);
        pending.splice(0, steps.length);
        failedAtMs = null;
      } catch (error) {
        if (failedAtMs === null)
          warn(`Cannot write to ${folder}: ${(error as Error).message}. TensorBoard may lack some steps.`);
        failedAtMs = monotonicMs();
        // The file may end in half a record, so nothing more can be appended to it.
        file = null;
      }
    },
    /* onFailing */ undefined,
    WRITE_INTERVAL_MS,
  );
  const add = (values: StepScalars | null): void => {
    if (values !== null && pending.length < MAX_PENDING_STEPS) pending.push(values);
  };
  return {
    message(message) {
      add(scalarsOf(message));
      if (pending.length > 0 && monotonicMs() - (failedAtMs ?? -Infinity) >= RETRY_MS) void write();
    },
    finish(report) {
      add(finalScalars(report));
      void write();
    },
  };
}

async function openNextFile(folder: string, firstRecords: readonly Buffer[]): Promise<OpenFile> {
  const lastNumber = Number(EVENT_FILE_NAME.exec((await eventFiles(folder)).at(-1) ?? '')?.[1] ?? 0);
  const path = join(folder, `events.out.tfevents.${String(lastNumber + 1).padStart(6, '0')}.circlet`);
  await appendRecord(path, Buffer.concat([versionRecord(), ...firstRecords]));
  return { path, numBytes: 0 };
}

/** Copies the event files of a resumed run, without its final scores. */
async function copyCurves(resumedRun: string, folder: string): Promise<void> {
  const source = join(resumedRun, TENSORBOARD_FOLDER);
  for (const name of existsSync(source) ? await eventFiles(source) : []) {
    const records = readRecords(await readFile(join(source, name))).filter(({ group }) => group !== 'final');
    await writeRecords(join(folder, name), records);
  }
}

async function eventFiles(folder: string): Promise<string[]> {
  return (await readdir(folder)).filter((name) => EVENT_FILE_NAME.test(name) && name !== HYPERPARAMETERS_FILE).sort();
}

function writeRecords(path: string, records: readonly StoredRecord[]): Promise<void> {
  return writeWhole(path, Buffer.concat(records.map(({ bytes }) => bytes)));
}

/** Trims the newest files, back to the first that has an earlier training step. Returns the last remaining step of each group. */
async function removeStepsAfter(folder: string, step: number): Promise<Map<string, number>> {
  const lastSteps = new Map<string, number>();
  for (const name of (await eventFiles(folder)).reverse()) {
    const bytes = await readFile(join(folder, name));
    // A record without a group, such as the file's version, holds no scalars and always stays.
    const kept = readRecords(bytes).filter((record) => record.group === null || record.step <= step);
    if (kept.reduce((sum, record) => sum + record.bytes.length, 0) < bytes.length)
      await writeRecords(join(folder, name), kept);
    for (const { group, step: at } of kept)
      if (group !== null) lastSteps.set(group, Math.max(at, lastSteps.get(group) ?? 0));
    if (lastSteps.has('train')) break;
  }
  return lastSteps;
}
