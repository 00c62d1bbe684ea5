import { rm, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { isClassWeights, isMostlyClassWeights } from '../class-weights.ts';
import { CheckpointDamagedError } from '../errors.ts';
import { MAX_HEADER_BYTES } from '../limits.ts';
import { teacherSha256 } from '../model-files.ts';
import { decodeHeader } from '../safetensors-header.ts';
import { networkSha256Of } from '../safetensors-read.ts';
import { downloadFile, inPlace, intoStaging, type LocalCheckpoint, readWhole, sha256Of } from './file-transfer.ts';
import { CHUNK_BYTES, type FileAnswer } from './messages.ts';

type ReadChunk = (offset: number) => Promise<FileAnswer>;

/**
 * Opens a teacher's model file in place if this host has it, and downloads it otherwise.
 * @throws CheckpointDamagedError if the file does not have the pinned hash
 */
export async function openTeacherFile(
  path: string,
  size: number,
  pinned: string | undefined,
  read: ReadChunk,
): Promise<LocalCheckpoint> {
  if ((await teacherSha256(path, pinned).catch(() => null)) === pinned) return inPlace(path);
  return await intoStaging(async (folder) => {
    const copy = join(folder, 'teacher.safetensors');
    const classWeights = await classWeightsIn(path, size, read);
    if (classWeights !== null) {
      const isSkipped = (offset: number): boolean =>
        offset >= classWeights.begin && offset + CHUNK_BYTES <= classWeights.end;
      await downloadFile(copy, size, (offset) => (isSkipped(offset) ? Promise.resolve({}) : read(offset)));
      await truncate(copy, size);
      if ((await networkSha256Of(copy)) === pinned) return copy;
      // Earlier releases pinned the whole file.
      await rm(copy);
    }
    await downloadFile(copy, size, read);
    if ((await sha256Of(copy)) === pinned) return copy;
    throw new CheckpointDamagedError(path, 'the teacher has changed since the run began');
  });
}

/** Returns the offsets of the class weights in the coordinator's file, or null unless they take most of it. */
async function classWeightsIn(
  path: string,
  size: number,
  read: ReadChunk,
): Promise<{ begin: number; end: number } | null> {
  const { data = new Uint8Array(0) } = await read(0);
  const length = data.length < 8 ? Infinity : Number(Buffer.from(data).readBigUInt64LE());
  if (length > MAX_HEADER_BYTES) return null;
  const start = 8 + length;
  const header = await readWhole((offset) => (offset < start ? read(offset) : Promise.resolve({})));
  const { entries } = decodeHeader(path, header.subarray(8, start), size - start);
  const entry = entries.find(({ name }) => isClassWeights(name));
  return entry !== undefined && isMostlyClassWeights(entries)
    ? { begin: start + entry.begin, end: start + entry.end }
    : null;
}
