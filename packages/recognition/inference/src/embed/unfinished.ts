import { existsSync } from 'node:fs';
import { type FileHandle, mkdir, open, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { draftPathOf, sha256OfFile } from '@circlet/common/internal';
import { READER_VERSION, type ReaderVersion } from '@circlet/data';
import { EmbeddingsDamagedError, EmbeddingsWriteError } from '../errors.ts';
import {
  ABOUT_FORMAT,
  embeddingFiles,
  type EmbeddingFiles,
  type EmbeddingsAbout,
  type EmbeddingSettings,
  needsNoWork,
  metadataOf,
  readAbout,
} from './about.ts';
import type { EmbeddedBlock } from './embed-images.ts';
import { checksumsOf, keepForeignLists, PARTS, publish, settleOutput } from './finished.ts';
import { LAYOUTS } from './layout.ts';
import {
  type Bytes,
  freshProgress,
  readProgress,
  type SavedProgress,
  writeJson,
  writeProgress,
} from './saved-progress.ts';

/** An embeddings file that is being written. After a kill at any point, it resumes from its last save. */
export interface UnfinishedEmbeddings extends AsyncDisposable {
  /** The metadata, if an earlier call has already finished the file. */
  readonly finished: EmbeddingsAbout | null;
  /** The index of the first image that has not been processed. */
  readonly next: number;
  /** The numbers of embeddings written and of corrupt images skipped so far. */
  readonly rows: number;
  readonly broken: number;
  append(block: EmbeddedBlock): Promise<void>;
  finish(): Promise<EmbeddingsAbout>;
}

export interface UnfinishedOptions {
  /** A kill loses at most this much work. The first block is saved at once. Default: 5,000; 0 saves every block. */
  readonly saveEveryMs?: number;
  /** The hash that older files hold for the same model. */
  readonly formerHash?: string | undefined;
}

/**
 * Starts an embeddings file, or resumes one that was started with the same settings. A finished file of images that
 * have changed since stays as it is until `finish` replaces it.
 * @throws WorkerUsageError if another file is in the way; EmbeddingsWriteError
 */
export async function openEmbeddings(
  output: string,
  settings: EmbeddingSettings,
  { saveEveryMs = 5_000, formerHash }: UnfinishedOptions = {},
): Promise<UnfinishedEmbeddings> {
  const files = await outputFiles(output);
  return await withWriteErrors(output, async () => {
    // This cleans up after a killed call, and returns the metadata of a finished file if there is one.
    const finished = await settleOutput(files, settings, formerHash);
    if (finished !== null && needsNoWork(finished, settings)) {
      await rm(files.unfinished, { recursive: true, force: true }); // A call that was killed at its very end leaves it.
      return finishedEmbeddings(finished);
    }
    for (const folder of [dirname(output), files.unfinished]) await mkdir(folder, { recursive: true });
    const begun = readProgress(files) ?? freshProgress(settings);
    await writeProgress(files, begun);
    return await openWriter(files, begun, saveEveryMs);
  });
}

/** Returns the files of an output. If it is in a mounted bucket, its unfinished parts are on the local disk. */
export async function outputFiles(output: string): Promise<EmbeddingFiles> {
  const files = embeddingFiles(output);
  return { ...files, unfinished: await draftPathOf(files.unfinished) };
}

/** Returns the version of the image decoding rules that an output was begun with, or the newest for a new output. */
export async function readerVersionOfOutput(output: string): Promise<ReaderVersion> {
  const settings = await settingsOfOutput(output);
  return settings === null ? READER_VERSION : (settings.data.readerVersion ?? 1);
}

/** Returns the settings of a finished or unfinished output, or null if it is new. */
export async function settingsOfOutput(output: string): Promise<EmbeddingSettings | null> {
  const files = await outputFiles(output);
  return await withWriteErrors(output, () => {
    const isFinished = existsSync(files.embeddings) && existsSync(files.about);
    return Promise.resolve(readProgress(files)?.settings ?? (isFinished ? readAbout(files.about) : null));
  });
}

function finishedEmbeddings(about: EmbeddingsAbout): UnfinishedEmbeddings {
  return {
    finished: about,
    next: about.data.images,
    rows: about.rows,
    broken: about.broken,
    append: () => Promise.resolve(),
    finish: () => Promise.resolve(about),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}

async function openWriter(
  files: EmbeddingFiles,
  begun: SavedProgress,
  saveEveryMs: number,
): Promise<UnfinishedEmbeddings> {
  const { settings, owner } = begun; // The owner identifies the writing process, which keeps others out.
  const layout = LAYOUTS[settings.layout];
  const handles = await openParts(files, begun);
  let { next, rows, broken } = begun;
  const bytes = { ...begun.bytes };
  let lastSaveMs = -Infinity;
  const appendTo = async (part: keyof Bytes, piece: Uint8Array): Promise<void> => {
    await writeAt(handles[part], piece, bytes[part]);
    bytes[part] += piece.length;
  };
  const save = async (): Promise<void> => {
    await Promise.all(Object.values(handles).map((handle) => handle.sync()));
    await writeProgress(files, { settings, next, rows, broken, bytes, owner });
    lastSaveMs = performance.now();
  };
  return {
    finished: null,
    get next() {
      return next;
    },
    get rows() {
      return rows;
    },
    get broken() {
      return broken;
    },
    append: (block) =>
      withWriteErrors(files.embeddings, async () => {
        await appendTo('embeddings', layout.encode(block.items, block.rows_BD));
        if (files.items !== null) await appendTo('items', linesOf(block.items));
        await appendTo('broken', linesOf(block.broken));
        next = block.next;
        rows += block.items.length;
        broken += block.broken.length;
        if (performance.now() - lastSaveMs >= saveEveryMs) await save();
      }),
    finish: () =>
      withWriteErrors(files.embeddings, async () => {
        await writeAt(handles.embeddings, layout.header(rows, settings.dimension, metadataOf(settings)), 0);
        for (const part of ['embeddings', 'items', 'broken'] as const) {
          // A killed call may have left bytes beyond the end.
          await handles[part].truncate(bytes[part]);
          await handles[part].sync();
          await handles[part].close();
        }
        const pathOf = (name: string): string => join(files.unfinished, name);
        const checksums = await checksumsOf({
          embeddings: pathOf(PARTS.embeddings),
          items: files.items && pathOf(PARTS.items),
        });
        const size = { rows, broken, bytes: bytes.embeddings };
        const brokenChecksum = await sha256OfFile(pathOf(PARTS.broken));
        const about: EmbeddingsAbout = { format: ABOUT_FORMAT, ...size, checksums, brokenChecksum, ...settings };
        await keepForeignLists(files, about);
        await writeJson(files, PARTS.about, about);
        await publish(files, about); // This moves the files to their final names.
        return about;
      }),
    async [Symbol.asyncDispose]() {
      await Promise.all(Object.values(handles).map((handle) => handle.close()));
    },
  };
}

/** Opens the three partial files: the embeddings, each row's image and the corrupt images. */
async function openParts(
  { unfinished }: EmbeddingFiles,
  { rows, bytes }: SavedProgress,
): Promise<Record<keyof Bytes, FileHandle>> {
  // The file is empty before its first row, because the header is written last.
  const minFileSizes = { ...bytes, embeddings: rows === 0 ? 0 : bytes.embeddings };
  const handles: Partial<Record<keyof Bytes, FileHandle>> = {};
  try {
    for (const part of ['embeddings', 'items', 'broken'] as const) {
      const path = join(unfinished, PARTS[part]);
      const handle = await open(path, existsSync(path) ? 'r+' : 'w');
      handles[part] = handle;
      const { size } = await handle.stat();
      if (size < minFileSizes[part]) {
        throw new EmbeddingsDamagedError(path, `it should have ${minFileSizes[part]} bytes at least, it has ${size}`);
      }
    }
  } catch (error) {
    await Promise.all(Object.values(handles).map((handle) => handle.close()));
    throw error;
  }
  return handles as Record<keyof Bytes, FileHandle>;
}

/** Writes all bytes. One write may be partial, for example on a full disk, and the next one then reports why. */
async function writeAt(file: FileHandle, piece: Uint8Array, position: number): Promise<void> {
  for (let written = 0; written < piece.length;) {
    const { bytesWritten } = await file.write(piece, written, piece.length - written, position + written);
    written += bytesWritten;
  }
}

function linesOf(values: readonly object[]): Uint8Array {
  return Buffer.from(values.map((value) => `${JSON.stringify(value)}\n`).join(''));
}

/** Turns an error of the file system into an EmbeddingsWriteError. */
export async function withWriteErrors<T>(output: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException;
    if (code.startsWith('CIRCLET_')) throw error;
    throw new EmbeddingsWriteError(output, message, { cause: error });
  }
}
