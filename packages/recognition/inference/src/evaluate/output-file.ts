import { closeSync, openSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { WorkerUsageError } from '@circlet/common';
import { assertOwnOutput, replaceOutput } from '@circlet/common/internal';
import { writeRemedy } from '@circlet/common/internal/files';

/** Writes the file that a flag such as `--gallery` asks for. @throws WorkerUsageError */
export function writeOutput(flag: string, path: string, content: string | Uint8Array): void {
  writing(flag, () => writeFileSync(path, content));
}

/** Checks an output file before hours of embedding. It may only replace one that has `mark`. @throws WorkerUsageError */
export function assertWritable(flag: string, path: string, mark: Pick<RegExp, 'test'>): void {
  assertOwnOutput(flag, path, { mark }, WorkerUsageError);
  writing(flag, () => closeSync(openSync(path, 'a')));
}

function writing(flag: string, write: () => void): void {
  try {
    write();
  } catch (cause) {
    throw new WorkerUsageError(`${flag}: the file cannot be written: ${(cause as Error).message}`, { cause });
  }
}

/** Replaces the file that a command was asked to write, atomically. @throws WorkerUsageError */
export async function replaceJson(path: string, value: unknown): Promise<void> {
  try {
    await replaceOutput(path, (partial) => writeFile(partial, `${JSON.stringify(value)}\n`));
  } catch (cause) {
    const { message } = cause as Error;
    throw new WorkerUsageError(`cannot write ${path}: ${message}; ${writeRemedy(cause)}`, { cause });
  }
}
