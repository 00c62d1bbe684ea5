import { writeFile } from 'node:fs/promises';
import { WorkerUsageError } from '@circlet/common';
import { publishFile, replaceOutput } from '@circlet/common/internal';
import { writeRemedy } from '@circlet/common/internal/files';

/** Writes the file that a flag such as `--gallery` asks for. @throws WorkerUsageError */
export function writeOutput(path: string, content: string | Uint8Array): Promise<void> {
  return publishFile(path, (draft) => writeFile(draft, content), WorkerUsageError);
}

/** Replaces a file of a run, atomically. @throws WorkerUsageError */
export async function replaceJson(path: string, value: unknown): Promise<void> {
  try {
    await replaceOutput(path, (partial) => writeFile(partial, `${JSON.stringify(value)}\n`));
  } catch (cause) {
    const { message } = cause as Error;
    throw new WorkerUsageError(`cannot write ${path}: ${message}; ${writeRemedy(cause)}`, { cause });
  }
}
