import { readFileSync, statSync } from 'node:fs';
import { FormatError } from '../errors.ts';
import { asDataError } from '../formats/folder.ts';

/**
 * Reads a file of at most `maxBytes` into memory.
 * @param format Names the expected format in error messages, after "is not".
 * @throws FormatError if the file is larger; DataMissingError, DataUnreadableError
 */
export function readWholeFile(path: string, format: string, maxBytes: number): Buffer {
  try {
    const { size } = statSync(path);
    if (size > maxBytes) throw new FormatError(path, format, `${size} bytes, above the limit of ${maxBytes}`);
    return readFileSync(path);
  } catch (error) {
    throw asDataError(path, error);
  }
}
