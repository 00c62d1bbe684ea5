import { createReadStream } from 'node:fs';
import { EmbeddingsDamagedError } from '../errors.ts';
import { MAX_EMBEDDING_LINE_BYTES } from '../limits.ts';

const NEWLINE = 0x0a;

/** Streams a JSON lines file, holding one megabyte and one line in memory. @throws EmbeddingsDamagedError */
export function jsonLines(path: string): AsyncGenerator<unknown> {
  return mappedLines(path, (value) => value);
}

/** A parsed line, with its position and size in the file. */
export interface PlacedLine {
  readonly value: unknown;
  readonly offset: number;
  readonly bytes: number;
}

/** Streams a file as {@link jsonLines} does, so that a line can be read again later. */
export function placedJsonLines(path: string): AsyncGenerator<PlacedLine> {
  return mappedLines(path, (value, offset, bytes) => ({ value, offset, bytes }));
}

async function* mappedLines<T>(
  path: string,
  map: (value: unknown, offset: number, bytes: number) => T,
): AsyncGenerator<T> {
  let rest: Buffer = Buffer.alloc(0);
  let [number, offset] = [0, 0];
  for await (const chunk of createReadStream(path, { highWaterMark: 2 ** 20 }) as AsyncIterable<Buffer>) {
    const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    let from = 0;
    for (let end = bytes.indexOf(NEWLINE); end >= 0; end = bytes.indexOf(NEWLINE, from)) {
      yield map(parsed(path, ++number, bytes.toString('utf8', from, end)), offset, end - from);
      offset += end + 1 - from;
      from = end + 1;
    }
    rest = bytes.subarray(from);
    if (rest.length > MAX_EMBEDDING_LINE_BYTES) {
      throw new EmbeddingsDamagedError(path, `line ${number + 1} has more than ${MAX_EMBEDDING_LINE_BYTES} bytes`);
    }
  }
  if (rest.length > 0) throw new EmbeddingsDamagedError(path, `line ${number + 1} is truncated`);
}

function parsed(path: string, number: number, text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new EmbeddingsDamagedError(path, `line ${number} is not valid JSON`, { cause });
  }
}
