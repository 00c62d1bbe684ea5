import { readFileSync, statSync } from 'node:fs';
import { FormatError } from '../errors.ts';
import { asDataError } from '../formats/folder.ts';

/**
 * Reads a file that is decoded as a whole.
 * @param format for a message, after "is not"
 * @throws FormatError where it has more bytes than one can have; DataMissingError, DataUnreadableError
 */
export function readWholeFile(path: string, format: string, mostBytes: number): Buffer {
  try {
    const { size } = statSync(path);
    if (size > mostBytes) throw new FormatError(path, format, `${size} bytes, above the limit of ${mostBytes}`);
    return readFileSync(path);
  } catch (error) {
    throw asDataError(path, error);
  }
}
