import { decodeUtf8OrWindows } from '@circlet/common';
import { FormatError } from '../errors.ts';
import { MAX_LINE_BYTES } from '../limits.ts';
import { fileChunks } from './window.ts';

/** This is a line of a text file, without its line ending. */
export interface Line {
  readonly text: string;
  /** Line numbers start at 1. */
  readonly number: number;
}

/** PowerShell and Notepad write these byte order marks. */
const UTF16_BOMS: readonly string[] = ['fffe', 'feff'];

/**
 * Streams the lines of a text file, which end with LF or CRLF. Blank lines and a byte order mark are skipped. UTF-16
 * and CR line endings are rejected, because they would be misread.
 *
 * @param format Names the expected format in error messages.
 * @throws DataMissingError, DataUnreadableError, FormatError
 */
export async function* textLines(path: string, format: string): AsyncGenerator<Line> {
  let rest: Buffer = Buffer.alloc(0);
  let number = 0;
  const formatError = (reason: string): FormatError => new FormatError(path, format, reason);
  const parseLine = (bytes: Buffer): Line | null => {
    number++;
    if (number === 1 && UTF16_BOMS.includes(bytes.toString('hex', 0, 2)))
      throw formatError('it is UTF-16; save it as UTF-8');
    const text = decodeUtf8OrWindows(bytes).replace(number === 1 ? /^\ufeff|\r+$/g : /\r+$/, '');
    if (text.includes('\r')) throw formatError(`line ${number} ends with CR alone; save it with LF or CRLF`);
    return text.trim() === '' ? null : { text, number };
  };
  for await (const chunk of fileChunks(path)) {
    const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    let from = 0;
    for (let end = bytes.indexOf(10, from); end >= 0; end = bytes.indexOf(10, from)) {
      const line = parseLine(bytes.subarray(from, end));
      from = end + 1;
      if (line !== null) yield line;
    }
    rest = bytes.subarray(from);
    if (rest.length > MAX_LINE_BYTES) throw formatError(`line ${number + 1} has more than ${MAX_LINE_BYTES} bytes`);
  }
  const last = rest.length > 0 ? parseLine(rest) : null;
  if (last !== null) yield last;
}
