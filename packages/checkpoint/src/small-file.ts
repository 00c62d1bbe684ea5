import { open } from 'node:fs/promises';
import { CheckpointDamagedError } from './errors.ts';

/**
 * Reads a text file of at most `maxBytes`.
 * @throws CheckpointDamagedError if it is larger or not a regular file, and errors of the file system
 */
export async function readSmallFile(path: string, maxBytes: number): Promise<string> {
  const file = await open(path, 'r');
  try {
    const stats = await file.stat();
    if (!stats.isFile()) throw new CheckpointDamagedError(path, 'it is not a file');
    if (stats.size > maxBytes) {
      throw new CheckpointDamagedError(path, `it should have at most ${maxBytes} bytes, it has ${stats.size}`);
    }
    return await file.readFile('utf8');
  } finally {
    await file.close();
  }
}
