import { readFileSync, statSync } from 'node:fs';
import { gunzipSync, gzipSync } from 'node:zlib';
import { isCount, WorkerUsageError } from '@circlet/common';
import type { DistractorCounts, DistractorRange } from '@circlet/evaluation';
import { MAX_COUNTS_BYTES } from '../limits.ts';

// MegaFace ranks true matches among a million images of other people (distractors), of which each process takes a part.
// `ahead_MS` counts the distractors that outrank each of M matches at each of S gallery sizes. `impostors` is a
// histogram of their scores, `ranges` says which were counted, and `numZero` counts those with an all-zero embedding.

/** The counts of two parts can be merged only if they have the same origin. */
export interface CountsOrigin {
  /** The model's hash, and whether mirror images were added. */
  readonly model: string;
  /** The data set's fingerprint, and the `contentDigest` of the probes and of this part's distractors, which older files lack. */
  readonly data: string;
}

interface Header extends CountsOrigin, Pick<DistractorCounts, 'sizes' | 'ranges' | 'numZero'> {
  readonly format: typeof FORMAT;
  /** The length of `ahead_MS`. The rest of the file is `impostors`. */
  readonly numAhead: number;
}

const FORMAT = 'circlet-distractor-counts-1';

/**
 * Encodes the counts of one part of MegaFace's distractors. The file is gzip, whose checksum covers it, and holds a line
 * of JSON, `ahead_MS` as uint32 and `impostors` as float64, both little-endian (docs/use/file-formats.md).
 */
export function encodeCounts(origin: CountsOrigin, counts: DistractorCounts): Buffer {
  const { sizes, ranges, numZero, ahead_MS, impostors } = counts;
  const header: Header = { format: FORMAT, ...origin, sizes, ranges, numZero, numAhead: ahead_MS.length };
  const parts = [Buffer.from(`${JSON.stringify(header)}\n`), bytesOf(ahead_MS), bytesOf(impostors)];
  return gzipSync(Buffer.concat(parts), { level: 1 });
}

/** Reads a file of {@link encodeCounts}. @throws WorkerUsageError if the file is damaged or of another kind */
export function readCounts(path: string): { readonly origin: CountsOrigin; readonly counts: DistractorCounts } {
  const bytes = unpacked(path);
  const headerEnd = bytes.indexOf('\n');
  const header = headerOf(bytes.toString('utf8', 0, Math.max(0, headerEnd)));
  if (header === null) throw notCounts(path, 'it holds something else');
  const { model, data, sizes, ranges, numZero, numAhead } = header;
  const impostorsBegin = headerEnd + 1 + Uint32Array.BYTES_PER_ELEMENT * numAhead;
  if (impostorsBegin > bytes.length || (bytes.length - impostorsBegin) % Float64Array.BYTES_PER_ELEMENT !== 0) {
    const numBytes = bytes.length - headerEnd - 1;
    throw notCounts(path, `its ${numBytes} bytes of numbers cannot hold ${numAhead} counts and a whole histogram`);
  }
  // The arrays are copied, because they are not aligned in the file.
  const ahead_MS = new Uint32Array(Uint8Array.from(bytes.subarray(headerEnd + 1, impostorsBegin)).buffer);
  const impostors = new Float64Array(Uint8Array.from(bytes.subarray(impostorsBegin)).buffer);
  return { origin: { model, data }, counts: { sizes, ranges, numZero, ahead_MS, impostors } };
}

function unpacked(path: string): Buffer {
  try {
    const { size } = statSync(path);
    if (size > MAX_COUNTS_BYTES) throw new Error(`it has ${size} bytes, more than ${MAX_COUNTS_BYTES}`);
    return gunzipSync(readFileSync(path), { maxOutputLength: MAX_COUNTS_BYTES });
  } catch (cause) {
    throw notCounts(path, (cause as Error).message, cause);
  }
}

function headerOf(line: string): Header | null {
  try {
    const header = JSON.parse(line) as Partial<Header>;
    return isHeader(header) ? header : null;
  } catch {
    return null; // The caller reports the file.
  }
}

function isHeader(header: Partial<Header>): header is Header {
  const { format, model, data, sizes, ranges, numZero, numAhead } = header;
  return (
    format === FORMAT &&
    [model, data].every((text) => typeof text === 'string') &&
    [numZero, numAhead].every(isCount) &&
    Array.isArray(sizes) &&
    sizes.every(isCount) &&
    Array.isArray(ranges) &&
    ranges.every((range: Partial<DistractorRange> | null) => isCount(range?.first) && isCount(range?.count))
  );
}

function notCounts(path: string, problem: string, cause?: unknown): WorkerUsageError {
  return new WorkerUsageError(
    `--merge: expected counts of distractors as --counts writes them at ${path}: ${problem}; count that part again`,
    { cause },
  );
}

function bytesOf({ buffer, byteOffset, byteLength }: Uint32Array | Float64Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}
