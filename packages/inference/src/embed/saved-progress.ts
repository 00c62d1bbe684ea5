import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isCount, syncFolder, writeWhole } from '@circlet/common';
import { EmbeddingsDamagedError } from '../errors.ts';
import { type EmbeddingFiles, type EmbeddingSettings, fieldsOf, isSettings } from './about.ts';
import { LAYOUTS } from './layout.ts';
import { type Owner, thisOwner } from './owner.ts';

const PROGRESS = 'progress.json';

/** The size of each file of the partial output. */
export type Bytes = Readonly<Record<'embeddings' | 'items' | 'broken', number>>;

/** The progress that is safely on disk. A resumed call overwrites any bytes beyond these sizes. */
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
export function readProgress({ unfinished }: EmbeddingFiles): SavedProgress | null {
  const path = join(unfinished, PROGRESS);
  if (!existsSync(path)) return null;
  let value: unknown;
  try {
    value = JSON.parse(readFileSync(path, 'utf8'));
  } catch (cause) {
    throw new EmbeddingsDamagedError(path, 'it is not valid JSON', { cause });
  }
  if (!isProgress(value)) throw new EmbeddingsDamagedError(path, 'its contents are invalid');
  return value;
}

function isProgress(value: unknown): value is SavedProgress {
  const { settings, next, rows, broken, bytes } = fieldsOf(value);
  const { embeddings, items, broken: ofBroken } = fieldsOf(bytes);
  const counts = [next, rows, broken, embeddings, items, ofBroken];
  return isSettings(settings) && counts.every(isCount) && isConsistent(value as SavedProgress);
}

/** Checks that every processed image has a row or is corrupt, and that the file's size fits its rows. */
function isConsistent({ settings, next, rows, broken, bytes }: SavedProgress): boolean {
  const { layout, dimension, data } = settings;
  const ofRows = LAYOUTS[layout].headerBytes + 4 * rows * dimension;
  return rows + broken === next && next <= data.images && (layout === 'jsonl' || bytes.embeddings === ofRows);
}

export async function writeProgress(files: EmbeddingFiles, progress: SavedProgress): Promise<void> {
  await writeJson(files, PROGRESS, { ...progress, owner: thisOwner() });
}

/** Atomically writes a JSON file in the folder of the partial output. */
export async function writeJson({ unfinished }: EmbeddingFiles, name: string, value: unknown): Promise<void> {
  await writeWhole(join(unfinished, name), `${JSON.stringify(value, null, 2)}\n`);
  syncFolder(unfinished);
}
