import { open } from 'node:fs/promises';
import { CheckpointDamagedError } from './errors.ts';

/** Reads a regular text file of at most `maxBytes`. @throws CheckpointDamagedError, and errors of the file system */
export async function readSmallFile(path: string, maxBytes: number): Promise<string> {
  await using file = await open(path, 'r');
  const stats = await file.stat();
  if (!stats.isFile()) throw new CheckpointDamagedError(path, 'it is not a file');
  if (stats.size > maxBytes) {
    throw new CheckpointDamagedError(path, `it should have at most ${maxBytes} bytes, it has ${stats.size}`);
  }
  return await file.readFile('utf8');
}
