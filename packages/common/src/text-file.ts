import { readFileSync, statSync } from 'node:fs';
import { decodeText } from './decode-text.ts';
import { UsageError } from './errors.ts';

/**
 * Reads a text file of at most `maxBytes`. Error messages call it `description`, such as "a recipe". @throws UsageError
 */
export function readTextFile(description: string, path: string, maxBytes: number): string {
  const size = withUsageError(description, path, () => statSync(path).size);
  if (size > maxBytes)
    throw new UsageError(`expected ${description} of at most ${maxBytes} bytes at ${path}, got ${size}`);
  return withUsageError(description, path, () => decodeText(readFileSync(path)));
}

/** Reports a failed read as the user's mistake, because the path is usually a folder or lacks read permission. */
function withUsageError<T>(description: string, path: string, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    const { message } = cause as Error;
    throw new UsageError(`cannot read ${description} from ${path}: ${message}`, { cause });
  }
}

/** Returns whether a path is a regular file or a link to one. Any error counts as false. */
export function isFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
