import { isUtf8 } from 'node:buffer';
import { decodeText, utf16ByteOrder } from '@circlet/common';
import type { ReaderOptions } from '../../core/reader-version.ts';
import { fileChunks } from '../../core/window.ts';
import { FormatError } from '../../errors.ts';
import { MAX_TABLE_BYTES } from '../../limits.ts';
import { decodeTable } from './encoding.ts';

/** A table is parsed in pieces of about this size, because no string holds more than 512 MB. */
const PIECE_BYTES = 2 ** 22;

/** The text of a table, in pieces of whole lines that end with LF. */
export interface TableText {
  readonly numPieces: number;
  pieceAt(index: number): string;
  readonly encodingWarning?: string | undefined;
}

/** Reads a table's file once. @throws DataTableError, DataMissingError, DataUnreadableError, FormatError */
export async function readTableText(path: string, options: ReaderOptions): Promise<TableText> {
  const pieces: Buffer[] = [];
  let rest: Buffer = Buffer.alloc(0);
  let [numBytes, isAllUtf8] = [0, true];
  const assertSize = (bytes: number): void => {
    if (bytes <= MAX_TABLE_BYTES) return;
    throw new FormatError(path, 'a table', `above ${MAX_TABLE_BYTES} bytes, it must be UTF-8 with LF or CRLF`);
  };
  const addPiece = (piece: Buffer): void => {
    isAllUtf8 &&= isUtf8(piece) && (pieces.length > 0 || utf16ByteOrder(piece) === null);
    numBytes += piece.length;
    assertSize(isAllUtf8 ? piece.length : numBytes);
    if (piece.length > 0) pieces.push(piece);
  };
  for await (const chunk of fileChunks(path, PIECE_BYTES)) {
    const bytes = Buffer.concat([rest, chunk]);
    const end = bytes.lastIndexOf(0x0a) + 1;
    if (end > 0) addPiece(bytes.subarray(0, end));
    rest = bytes.subarray(end);
    assertSize(rest.length);
  }
  addPiece(rest);
  const withLf = (text: string): string => text.replace(/\r+\n?/g, '\n');
  if (isAllUtf8 && numBytes > PIECE_BYTES) {
    // Only the first piece may begin with a byte order mark.
    const decode = (index: number): string => (index === 0 ? decodeText(pieces[0] as Buffer) : String(pieces[index]));
    return { numPieces: pieces.length, pieceAt: (index) => withLf(decode(index)) };
  }
  const { text, encodingWarning } = decodeTable(path, Buffer.concat(pieces.splice(0)), options);
  const whole = withLf(text);
  return { numPieces: 1, pieceAt: () => whole, encodingWarning };
}
