import { createReadStream } from 'node:fs';
import { decodeUtf8OrWindows } from '@circlet/common';
import { FormatError } from '../errors.ts';
import { asDataError } from '../formats/folder.ts';
import { MAX_LINE_BYTES } from '../limits.ts';

/** A line of a text file, without what ends it. */
export interface Line {
  readonly text: string;
  /** From 1. */
  readonly number: number;
}

/** Marks of its byte order, as PowerShell and Notepad write them. */
const UTF16: readonly string[] = ['fffe', 'feff'];

/**
 * The lines of a text file of any length, one megabyte at a time. Lines end with LF or CRLF; a mark of byte order at the front and
 * blank lines are passed over. UTF-16 and lines that end with CR alone are refused: they would be read as other lines than were written.
 *
 * @param format what the file should be, for messages
 * @throws DataMissingError, DataUnreadableError, FormatError
 */
export async function* textLines(path: string, format: string): AsyncGenerator<Line> {
  let rest: Buffer = Buffer.alloc(0);
  let number = 0;
  const wrong = (reason: string): FormatError => new FormatError(path, format, reason);
  const lineOf = (bytes: Buffer): Line | null => {
    number++;
    if (number === 1 && UTF16.includes(bytes.toString('hex', 0, 2))) throw wrong('it is UTF-16; save it as UTF-8');
    const text = decodeUtf8OrWindows(bytes).replace(number === 1 ? /^\ufeff|\r+$/g : /\r+$/, '');
    if (text.includes('\r')) throw wrong(`line ${number} ends with CR alone; save it with LF or CRLF`);
    return text.trim() === '' ? null : { text, number };
  };
  try {
    for await (const chunk of createReadStream(path, { highWaterMark: 2 ** 20 }) as AsyncIterable<Buffer>) {
      const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
      let from = 0;
      for (let end = bytes.indexOf(10, from); end >= 0; end = bytes.indexOf(10, from)) {
        const line = lineOf(bytes.subarray(from, end));
        from = end + 1;
        if (line !== null) yield line;
      }
      rest = bytes.subarray(from);
      if (rest.length > MAX_LINE_BYTES) {
        throw wrong(`line ${number + 1} has more than ${MAX_LINE_BYTES} bytes`);
      }
    }
  } catch (error) {
    throw asDataError(path, error);
  }
  const last = rest.length > 0 ? lineOf(rest) : null;
  if (last !== null) yield last;
}
