import { PairListError } from './errors.ts';
import { MAX_PAIR_LIST_BYTES } from './limits.ts';

/** An image or video as a pair list names it: by its class and its number within that class. */
export interface ListedImage {
  readonly name: string;
  readonly number: number;
}

export interface ListedPair {
  /** The line number for messages, counted from 1. */
  readonly line: number;
  readonly first: ListedImage;
  readonly second: ListedImage;
  readonly same: boolean;
}

export interface PairList {
  /** Whether a pair compares two images, or all frames of two videos. */
  readonly of: 'images' | 'videos';
  readonly numFolds: number;
  /** The pairs in the order of the file, one fold after another. */
  readonly pairs: readonly ListedPair[];
}

/**
 * Parses a pair list in the format of LFW's pairs.txt:
 *
 *     10      300                                      folds; same pairs in each, and as many different ones
 *     Abel_Pacheco     1     4                         one name: the same class
 *     Abdel_Madi_Shabneh     1     Dean_Barker     1   two names: different classes
 *
 * Tabs separate the columns, so names may contain spaces. A line without tabs is split at spaces, and blank lines are skipped.
 * The number of pairs must match the header, so that a truncated list is not scored with the wrong folds.
 *
 * A list whose first line begins with `split` is read as video pairs, like YTF's splits.txt.
 *
 * @throws PairListError with the number of the line
 * @example
 * parsePairList('2 1\nAda 1 2\nAda 1 Bob 1\nBob 1 2\nAda 2 Bob 2').numFolds; // => 2
 */
export function parsePairList(text: string): PairList {
  const bytes = Buffer.byteLength(text);
  if (bytes > MAX_PAIR_LIST_BYTES) {
    throw new PairListError(1, `expected a list of at most ${MAX_PAIR_LIST_BYTES} bytes, got ${bytes}`);
  }
  const lines: ListLine[] = text
    .replace(/^\uFEFF/, '')
    .split(/\r\n|\r|\n/)
    .map((content, index) => ({ line: index + 1, content: content.trim() }))
    .filter(({ content }) => content !== '');
  const [header, ...rest] = lines;
  if (header === undefined) {
    throw new PairListError(1, `expected '${HEADER}', as the first line of LFW's pairs.txt, the list is empty`);
  }
  if (/^split/i.test(header.content)) return readVideoPairs(header, rest);
  const [, folds, samePerFold] = /^(\d+)\s+(\d+)$/.exec(header.content) ?? [];
  const [numFolds, numSame] = [Number(folds), Number(samePerFold)];
  if (!(numFolds >= 2 && numSame >= 1)) {
    throw new PairListError(
      header.line,
      `expected '${HEADER}' with at least 2 folds, as the first line of LFW's pairs.txt, got '${header.content}'`,
    );
  }
  const pairs = rest.map(({ line, content }) => parsePair(line, content));
  const expected = 2 * numFolds * numSame;
  if (pairs.length !== expected) {
    throw new PairListError(
      header.line,
      `${numFolds} folds of ${numSame} same and ${numSame} different pairs are ${expected} pairs, the list has ${pairs.length}; ` +
        'copy it again or correct this line',
    );
  }
  return { of: 'images', numFolds, pairs };
}

const HEADER = 'FOLDS PAIRS';

/** Parses one line of LFW's format: `NAME N1 N2` for the same person, or `NAME1 N1 NAME2 N2` for two people. */
function parsePair(line: number, content: string): ListedPair {
  // A regular expression that trims around tabs would take quadratic time on a line of only whitespace.
  const columns = content.includes('\t')
    ? content
        .split('\t')
        .map((column) => column.trim())
        .filter((column) => column !== '')
    : content.split(/\s+/);
  const [firstName = '', firstNumber = '', ...otherColumns] = columns;
  const isSame = columns.length === 3;
  const [secondName = '', secondNumber = ''] = isSame ? [firstName, ...otherColumns] : otherColumns;
  const hasNumbers = [firstNumber, secondNumber].every((number) => /^\d{1,15}$/.test(number));
  if ((!isSame && columns.length !== 4) || !hasNumbers) {
    throw new PairListError(line, `expected 'NAME N1 N2' or 'NAME1 N1 NAME2 N2', got '${content}'`);
  }
  if (!isSame && firstName === secondName) {
    throw new PairListError(
      line,
      `expected two different names, got '${firstName}' twice; a pair of one class is '${firstName} ${firstNumber} ${secondNumber}'`,
    );
  }
  const first = { name: firstName, number: Number(firstNumber) };
  const second = { name: secondName, number: Number(secondNumber) };
  if (isSame && first.number === second.number) {
    throw new PairListError(line, `expected two different images of '${firstName}', got number ${first.number} twice`);
  }
  return { line, first, second, same: isSame };
}

/** A line that is not blank, trimmed. */
interface ListLine {
  /** The line number, counted from 1. */
  readonly line: number;
  readonly content: string;
}

/**
 * Parses pairs of videos in the format of YTF's splits.txt, which has 10 splits of 500:
 *
 *     split number, pair number, first name, second name, is same
 *     1, 1, Abel_Pacheco/1, Abel_Pacheco/4, 1
 *     1, 2, Abel_Pacheco/1, Dean_Barker/0, 0
 *
 * splits_corrected.txt adds a column with the corrected label, so the last column is used, as in InsightFace's ytf.py.
 * The splits serve as the folds, so they must be consecutive and equally long.
 *
 * @throws PairListError with the number of the line
 */
function readVideoPairs(header: ListLine, rest: readonly ListLine[]): PairList {
  const rows = rest.map(parseVideoRow);
  const numFolds = rows.at(-1)?.split ?? 0;
  const pairsPerFold = rows.length / numFolds;
  if (numFolds < 2 || !Number.isInteger(pairsPerFold)) {
    throw new PairListError(
      header.line,
      `expected at least 2 splits with as many pairs each, got ${rows.length} pairs up to split ${numFolds}; copy the list again`,
    );
  }
  rows.forEach(({ split, pair }, index) => {
    const expected = 1 + Math.floor(index / pairsPerFold);
    if (split === expected) return;
    throw new PairListError(
      pair.line,
      `expected ${numFolds} splits of ${pairsPerFold} pairs one after the other, here of split ${expected}, got split ${split}`,
    );
  });
  return { of: 'videos', numFolds, pairs: rows.map(({ pair }) => pair) };
}

function parseVideoRow({ line, content }: ListLine): { readonly split: number; readonly pair: ListedPair } {
  const columns = content.split(',').map((column) => column.trim());
  const [split = '', , firstName = '', secondName = ''] = columns;
  const [first, second, sameFlag] = [parseVideoName(firstName), parseVideoName(secondName), columns.at(-1) ?? ''];
  const isValid = /^\d{1,9}$/.test(split) && /^[01]$/.test(sameFlag) && (columns.length === 5 || columns.length === 6);
  if (!isValid || first === null || second === null) {
    throw new PairListError(line, `expected 'SPLIT, PAIR, NAME1/N1, NAME2/N2, 0 or 1', got '${content}'`);
  }
  return { split: Number(split), pair: { line, first, second, same: sameFlag === '1' } };
}

function parseVideoName(text: string): ListedImage | null {
  const [, name, number] = /^([^/]+)\/(\d{1,15})$/.exec(text) ?? [];
  return name === undefined ? null : { name, number: Number(number) };
}
