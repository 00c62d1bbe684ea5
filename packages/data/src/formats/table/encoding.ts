import { isUtf8 } from 'node:buffer';
import { basename } from 'node:path';
import { decodeText, readable, utf16ByteOrder } from '@circlet/common';
import { READER_VERSION, type ReaderOptions } from '../../core/reader-version.ts';
import { DataTableError } from '../../errors.ts';
import { maybeDecode, rankEncodings } from './rank-encodings.ts';

const MAX_SAMPLED_WORDS = 1000;

/**
 * Decodes a table's text. One that is neither UTF-8 nor UTF-16 is read in the likeliest legacy encoding, with a warning
 * that names it. No byte is dropped or replaced, so labels that differ in the file stay different.
 *
 * @throws DataTableError if the text is damaged or mixes encodings
 */
export function decodeTable(
  path: string,
  bytes: Buffer,
  { readerVersion = READER_VERSION }: ReaderOptions,
): { readonly text: string; readonly encodingWarning?: string } {
  // Older runs keep Windows-1252 for every legacy table, because the order of their classes depends on the names.
  if (readerVersion < 3) return { text: decodeText(bytes) };
  if (/^(?:fffe0000|0000feff)$/.test(bytes.toString('hex', 0, 4)))
    throw new DataTableError(path, 'It is encoded as UTF-32. Save it as UTF-8.');
  if (utf16ByteOrder(bytes) !== null || isUtf8(bytes)) return { text: decodeText(bytes) };

  // Latin-1 gives one character for each byte, so that regular expressions can match bytes.
  const lines = bytes.toString('latin1').split(/\r\n?|\n/);
  const words = sampleNonAsciiWords(lines);
  assertOneEncoding(path, lines, words);
  for (const name of rankEncodings(words.join(' '))) {
    const text = maybeDecode(bytes, name);
    if (text === null) continue;
    const firstWords = Buffer.from(words.slice(0, 3).join(', '), 'latin1');
    const examples = readable(maybeDecode(firstWords, name) ?? '', 100);
    const encodingWarning =
      `${basename(path)} is not UTF-8. Its encoding is guessed to be ${name}, which gives ${examples}. If that is ` +
      'garbled, save the table as UTF-8 ("CSV UTF-8" in Excel, or iconv -f ITS_ENCODING -t UTF-8 old.csv > new.csv).';
    return { text, encodingWarning };
  }
  throw new Error('Windows-1252 decodes any bytes');
}

function sampleNonAsciiWords(lines: readonly string[]): string[] {
  const words = new Set<string>();
  for (const line of lines) {
    // No East Asian character has one of these separators as its second byte.
    for (const word of line.split(/[\0- "',./;]/)) if (/[\x80-\xff]/.test(word)) words.add(word);
    if (words.size >= MAX_SAMPLED_WORDS) break;
  }
  return [...words];
}

/** Rows that were added to a UTF-8 table in another encoding would garble it, and split their classes in two. */
function assertOneEncoding(path: string, lines: readonly string[], words: readonly string[]): void {
  const isPartlyUtf8 = words.filter(isSurelyUtf8).length >= words.length / 4;
  if (!isPartlyUtf8) return;
  const line = lines.findIndex((text) => !isUtf8Text(text)) + 1;
  throw new DataTableError(path, `It is UTF-8 in part, but line ${line} is not. Save all of its lines as UTF-8.`);
}

/** Being valid UTF-8 is not enough, because a single Chinese character in GBK is so by chance once in ten times. */
function isSurelyUtf8(word: string): boolean {
  const hasByteOrderMark = word.startsWith('\xef\xbb\xbf');
  const hasAccentedLetter = /[a-z][\x80-\xff]|[\x80-\xff][a-z]/i.test(word);
  const isLong = /[\x80-\xff]{6}/.test(word);
  return isUtf8Text(word) && (hasByteOrderMark || hasAccentedLetter || isLong);
}

function isUtf8Text(latin1: string): boolean {
  return isUtf8(Buffer.from(latin1, 'latin1'));
}
