import type { FileHandle } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import { openToWrite, rm } from '@circlet/common/internal/files';
import { CheckpointDamagedError } from './errors.ts';
import { fill } from './safetensors-read.ts';

/** This is a scratch file for tensors that arrive before the checkpoint writer reaches them, and are too large to keep in memory. */
export interface StagedTensors extends AsyncDisposable {
  /** Appends the next piece of a tensor. @throws errors of the file system */
  add(name: string, piece: Float32Array): Promise<void>;
  /** Reads a tensor's pieces back in order, if it has any. @throws CheckpointDamagedError if they have changed */
  pieces(name: string): AsyncIterable<Float32Array> | undefined;
}

interface StagedPiece {
  readonly begin: number;
  readonly bytes: number;
  /** This CRC-32 detects damage to the scratch file, which the checkpoint's checksum would otherwise certify as correct. */
  readonly checksum: number;
}

/** Stages tensors in a file at `path`, which is created for the first tensor and removed on disposal. */
export function stageTensors(path: string): StagedTensors {
  const staged = new Map<string, StagedPiece[]>();
  let file: FileHandle | null = null;
  let length = 0;
  const readPiece = async (name: string, { begin, bytes: numBytes, checksum }: StagedPiece): Promise<Float32Array> => {
    const bytes = await fill(new Uint8Array(numBytes), file as FileHandle, path, begin);
    if (crc32(bytes) !== checksum) throw new CheckpointDamagedError(path, `${name} is not what was written there`);
    return new Float32Array(bytes.buffer);
  };
  return {
    async add(name, piece) {
      const bytes = new Uint8Array(piece.buffer, piece.byteOffset, piece.byteLength);
      file ??= await openToWrite(path, 'wx+');
      for (let written = 0; written < bytes.length;) {
        written += (await file.write(bytes, written, bytes.length - written, length + written)).bytesWritten;
      }
      if (!staged.has(name)) staged.set(name, []);
      staged.get(name)?.push({ begin: length, bytes: bytes.length, checksum: crc32(bytes) });
      length += bytes.length;
    },
    pieces(name) {
      const pieces = staged.get(name);
      if (pieces === undefined) return undefined;
      return (async function* () {
        for (const piece of pieces) yield await readPiece(name, piece);
      })();
    },
    async [Symbol.asyncDispose]() {
      await file?.close();
      file = null;
      await rm(path, { force: true });
    },
  };
}
