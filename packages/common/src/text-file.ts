import { readFileSync, statSync } from 'node:fs';
import { decodeText } from './decode-text.ts';
import { UsageError } from './errors.ts';

/** Reads a text file of at most `maxBytes`. Errors call it `description`, such as "a recipe". @throws UsageError */
export function readTextFile(description: string, path: string, maxBytes: number): string {
  let size: number;
  try {
    size = statSync(path).size;
    if (size <= maxBytes) return decodeText(readFileSync(path));
  } catch (cause) {
    // This is the user's mistake, because the path is usually a folder or lacks read permission.
    throw new UsageError(`cannot read ${description} from ${path}: ${(cause as Error).message}`, { cause });
  }
  throw new UsageError(`expected ${description} of at most ${maxBytes} bytes at ${path}, got ${size}`);
}

/** Returns whether a path is a regular file or a link to one. Any error counts as false. */
export function isFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

/** Reads a file that may be absent or forbidden, as those of /proc and /sys may be. Any error gives an empty string. */
export function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
