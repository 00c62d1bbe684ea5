import { createHash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { DetectorError } from '../errors.ts';
import { MAX_DETECTOR_BYTES } from '../limits.ts';

/** The contents of a face detector's ONNX file. */
export interface DetectorFile {
  readonly bytes: Uint8Array;
  readonly sha256: string;
}

export function detectorFileOf(bytes: Uint8Array): DetectorFile {
  return { bytes, sha256: createHash('sha256').update(bytes).digest('hex') };
}

/**
 * Reads a detector's file, and checks it against `sha256` if that is given.
 *
 * @param remedy - The sentence that ends an error message.
 * @throws DetectorError
 */
export function readDetector(path: string, sha256: string | null | undefined, remedy: string): DetectorFile {
  try {
    const stats = statSync(path);
    if (!stats.isFile()) throw new Error('it is not a file');
    if (stats.size > MAX_DETECTOR_BYTES) throw new Error(`it has more than ${MAX_DETECTOR_BYTES} bytes`);
    const file = detectorFileOf(readFileSync(path));
    if (sha256 == null || file.sha256 === sha256) return file;
    throw new Error(`its SHA-256 is not the recipe's ${sha256}`);
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    const reason = code === 'ENOENT' ? 'it does not exist' : message;
    throw new DetectorError(`The face detector ${path} cannot be used: ${reason}. ${remedy}`, { cause });
  }
}
