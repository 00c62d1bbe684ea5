import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { isAlive, isCount, writeWhole } from '@circlet/common';
import { processInfo, syncFolder } from '@circlet/common/system';
import { type EmbeddingFiles, type EmbeddingSettings, fieldsOf, isSettings, readJson } from './about.ts';
import { LAYOUTS } from './layout.ts';

export const PROGRESS = 'progress.json';

/** The sizes of the partial files of embeddings, image names and corrupt images. Resuming overwrites any excess. */
export type Bytes = Readonly<Record<'embeddings' | 'items' | 'broken', number>>;

/** What `circlet embed` has safely on disk: `next` images, as `rows` embeddings and `broken` corrupt images. */
export interface SavedProgress {
  readonly settings: EmbeddingSettings;
  readonly next: number;
  readonly rows: number;
  readonly broken: number;
  readonly bytes: Bytes;
  readonly owner: Owner;
}

export function freshProgress(settings: EmbeddingSettings): SavedProgress {
  const bytes = { embeddings: LAYOUTS[settings.layout].headerBytes, items: 0, broken: 0 };
  return { settings, next: 0, rows: 0, broken: 0, bytes, owner: thisOwner() };
}

/** Returns the progress that an earlier call saved, or null. */
export function readProgress({ unfinished }: Pick<EmbeddingFiles, 'unfinished'>): SavedProgress | null {
  const path = join(unfinished, PROGRESS);
  return existsSync(path) ? readJson(path, isProgress, 'its contents are invalid') : null;
}

function isProgress(value: unknown): value is SavedProgress {
  const { settings, next, rows, broken, bytes } = fieldsOf(value);
  const sizes = ['embeddings', 'items', 'broken'].map((part) => fieldsOf(bytes)[part]);
  return isSettings(settings) && [next, rows, broken, ...sizes].every(isCount) && isConsistent(value as SavedProgress);
}

/** Checks that every processed image has a row or is corrupt, and that the file's size fits its rows. */
function isConsistent({ settings, next, rows, broken, bytes }: SavedProgress): boolean {
  const { layout, dimension, data } = settings;
  const expectedBytes = LAYOUTS[layout].headerBytes + 4 * rows * dimension; // A float32 has 4 bytes.
  return rows + broken === next && next <= data.images && (layout === 'jsonl' || bytes.embeddings === expectedBytes);
}

export async function writeProgress(files: EmbeddingFiles, progress: SavedProgress): Promise<void> {
  await writeJson(files, PROGRESS, { ...progress, owner: thisOwner() });
}

/** Atomically writes a JSON file in the folder of the partial output. */
export async function writeJson({ unfinished }: EmbeddingFiles, name: string, value: unknown): Promise<void> {
  await writeWhole(join(unfinished, name), `${JSON.stringify(value, null, 2)}\n`);
  syncFolder(unfinished);
}

/** The process that writes an output. Process ids are reused, so its start time identifies it too. */
interface Owner {
  readonly host: string;
  readonly process: number;
  /** The start time in clock ticks since boot, or null if the system does not report it. */
  readonly began: string | null;
}

function thisOwner(): Owner {
  return { host: hostname(), process: process.pid, began: startTimeOf(process.pid) };
}

/** Returns the id of another process on this host that is writing the output, or null. */
export function otherOwner(written: unknown): number | null {
  const { host, process: id, began } = fieldsOf(written);
  if (host !== hostname() || typeof id !== 'number' || id === process.pid || !isAlive(id)) return null;
  return began === null || began === startTimeOf(id) ? id : null;
}

function startTimeOf(id: number): string | null {
  return processInfo(id)?.began ?? null;
}
