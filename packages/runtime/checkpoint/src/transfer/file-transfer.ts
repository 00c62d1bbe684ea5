// Moves files between a worker's temporary folder and the coordinator, in chunks.
import { randomInt } from 'node:crypto';
import { mkdir, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { writableTmpdir } from '@circlet/common/internal/folders';
import { forEachIndex, unlessAborted } from '@circlet/common/internal/waiting';
import { fileDigest } from '../file-digest.ts';
import { CHECKPOINT_FILES, CHUNK_BYTES, type FileAnswer, type FileOperation, type FileRequest } from './messages.ts';

/** A checkpoint that this host can read. Disposing of it removes the downloaded copy, if there is one. */
export interface LocalCheckpoint extends AsyncDisposable {
  readonly path: string;
}

export interface DownloadOptions {
  readonly signal?: AbortSignal;
  /** Receives the downloaded fraction, from 0 to 1. */
  readonly onProgress?: (fraction: number) => void;
  /** With false, a checkpoint that this host does not see is an error. The default is true. */
  readonly mayDownload?: boolean;
}

export type RequestFields = Omit<FileRequest, 'operation'>;
export type RequestFunction = (operation: FileOperation, fields?: RequestFields) => Promise<FileAnswer>;

/** This limits a transfer to about 1 MB in memory, and on the connection that the worker's heartbeats also use. */
const MAX_CHUNKS_IN_FLIGHT = 8;

/** Stops waiting for an answer when the signal is aborted. The coordinator may still carry out the request. */
export function abortable(request: RequestFunction, signal: AbortSignal | undefined): RequestFunction {
  if (signal === undefined) return request;
  return async (operation, fields) => {
    signal.throwIfAborted();
    return await unlessAborted(request(operation, fields), signal);
  };
}

/** Hashes a file. `fromDisk` would bypass the OS's page cache, which only the verification of a write needs. */
export async function sha256Of(path: string): Promise<string> {
  return (await fileDigest(path, /* fromDisk */ false)).sha256;
}

export function randomId(): number {
  return randomInt(1, 2 ** 32);
}

/** Makes a temporary folder that disposal removes. If it cannot be created, the first write into it reports why. */
export async function stagingFolder(): Promise<LocalCheckpoint> {
  const path = join(writableTmpdir(), `circlet-transfer-${process.pid}-${randomId()}`);
  await mkdir(path, { mode: 0o700 }).catch(() => undefined);
  return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true, force: true }).catch(() => undefined) };
}

/** Has `download` fill a temporary folder, and returns the path that it returns. A failure removes the folder. */
export async function intoStaging(download: (folder: string) => Promise<string>): Promise<LocalCheckpoint> {
  const staging = await stagingFolder();
  try {
    return { ...staging, path: await download(staging.path) };
  } catch (error) {
    await staging[Symbol.asyncDispose]();
    throw error;
  }
}

export function inPlace(path: string): LocalCheckpoint {
  return { path, [Symbol.asyncDispose]: () => Promise.resolve() };
}

export async function uploadFile(path: string, target: RequestFields, request: RequestFunction): Promise<void> {
  await using file = await open(path, 'r');
  await forEachChunk((await file.stat()).size, async (offset) => {
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(CHUNK_BYTES), 0, CHUNK_BYTES, offset);
    await request('write', { ...target, offset, data: buffer.subarray(0, bytesRead) });
  });
}

/** Reads in place if this host has the same checkpoint at the same path, and downloads it otherwise. The reader verifies the checksums. */
export async function localCopy(
  { path = '', step = 0, sha256, sizes = [] }: FileAnswer,
  request: RequestFunction,
  { signal, onProgress, mayDownload = true }: DownloadOptions,
): Promise<LocalCheckpoint> {
  const localHash = await sha256Of(join(path, 'state.json')).catch(() => null);
  if (localHash !== null && localHash === sha256) return inPlace(path);
  if (!mayDownload) throw new Error(`${path} is on the coordinator's disk, and there is no time to download it`);
  const totalBytes = sizes.reduce((sum, size) => sum + size, 0);
  let doneBytes = 0;
  return await intoStaging(async (folder) => {
    for (const [index, name] of CHECKPOINT_FILES.entries()) {
      await downloadFile(join(folder, name), sizes[index] ?? 0, async (offset) => {
        const answer = await abortable(request, signal)('read', { step, name, offset });
        doneBytes += answer.data?.length ?? 0;
        onProgress?.(doneBytes / totalBytes);
        return answer;
      });
    }
    return folder;
  });
}

export async function downloadFile(
  path: string,
  size: number,
  read: (offset: number) => Promise<FileAnswer>,
): Promise<void> {
  await using file = await open(path, 'wx');
  await forEachChunk(size, async (offset) => {
    const { data = new Uint8Array(0) } = await read(offset);
    for (let done = 0; done < data.length;) {
      done += (await file.write(data, done, data.length - done, offset + done)).bytesWritten;
    }
  });
}

export async function readWhole(read: (offset: number) => Promise<FileAnswer>): Promise<Buffer> {
  for (let bytes = Buffer.alloc(0); ;) {
    const { data = new Uint8Array(0) } = await read(bytes.length);
    if (data.length === 0) return bytes;
    bytes = Buffer.concat([bytes, data]);
  }
}

function forEachChunk(bytes: number, task: (offset: number) => Promise<void>): Promise<void> {
  return forEachIndex(Math.ceil(bytes / CHUNK_BYTES), MAX_CHUNKS_IN_FLIGHT, (index) => task(index * CHUNK_BYTES));
}
