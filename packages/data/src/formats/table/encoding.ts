import { isUtf8 } from 'node:buffer';
import { basename } from 'node:path';
import { decodeText, readable, utf16ByteOrder } from '@circlet/common';
import { READER_VERSION, type ReaderOptions } from '../../core/reader-version.ts';
import { DataTableError } from '../../errors.ts';

/**
 * A legacy encoding, with about how many bits it takes to describe each of its usual byte sequences: the logarithm of
 * the number of characters of that kind. The encoding in which a table is cheapest to describe is the likeliest.
 * Detectors such as ICU's count letter triples of running text, and mostly fail on a list of labels.
 */
interface Encoding {
  /** `TextDecoder` and iconv both know this name. */
  readonly name: string;
  readonly costs: readonly (readonly [sequence: RegExp, bits: number])[];
}

/** A byte that is in none of an encoding's usual sequences has one of these two costs. */
const ASCII_BITS = 5;
const UNUSUAL_BYTE_BITS = 14;
const COMMONEST_LETTER_BITS = 3.3;
const BITS_PER_FREQUENCY_RANK = 0.15;
const CAPITAL_BITS = 1.6;
/** An East Asian character seldom follows a small Latin letter. */
const SCRIPT_CHANGE_BITS = 4;
/** Another encoding must save this much over Windows-1252, which is the most common one. */
const DEFAULT_ADVANTAGE_BITS = 4;
const MAX_SAMPLED_WORDS = 1000;

const besideAsciiLetter = (letters: string): RegExp => new RegExp(`(?<=[A-Za-z])[${letters}]|[${letters}](?=[A-Za-z])`);
const WESTERN_LETTERS = '\\x8a\\x8c\\x8e\\x9a\\x9c\\x9e\\xc0-\\xff';
const PUNCTUATION = [
  /[\x80\x85\x91-\x94\x96\x97\x99\xa0\xa1\xa3\xa7\xa9\xab\xae\xb0\xb2-\xb5\xb7\xba\xbb\xbd\xbf]/,
  8,
] as const;

/** These encodings have one byte for each letter. Each string holds a language's letters beyond ASCII, the most frequent first. */
const ALPHABETS: Readonly<Record<string, readonly string[]>> = {
  // The first one is for names from all of western Europe.
  'Windows-1252': [
    'éáíèóüöñçøäãåúàëôêâïìòù',
    'éèàçêîôâûïëùœ',
    'üäöß',
    'íáóéñúü',
    'ãáçéíêóõúâôà',
    'åøæäöé',
    'àèòùìé',
    'ðáíóþæúöýé',
  ],
  'Windows-1250': ['íáéěýčřžšůúňťďó', 'áíýčžšéúľťôóňäď', 'łęóążśćńź', 'áéöóőüíúű', 'čšžćđ', 'ăţşîâ'],
  'ISO-8859-2': ['íáéěýčřžšůúňťďó', 'łęóążśćńź'],
  'Windows-1254': ['ıİüşçğöâ'],
  'Windows-1257': ['šėųįžūąčę', 'āēīšūņļžķčģ'],
  'Windows-1251': ['оаеинтрслквпмдуяыбгьзчйхжшіюцфщэъёїєјґњљћџђў'],
  'KOI8-R': ['оаеинтрслквпмдуяыбгьзчйхжшюцфщэъё'],
  'Windows-1253': ['αοιτενρκςπλμάσίηυόέγήδύωχθφβώξζψϊΐϋ'],
  'Windows-1255': ['יוהלרתאמבנשקדפסעחםטגכןצזךףץ'],
  'Windows-1256': ['اليمونرةبتدسعفكهقحأجشطصخزإىغضثذئءپچگکژآظؤ'],
};

const ENCODINGS: readonly Encoding[] = [
  {
    name: 'Windows-1252',
    costs: [[besideAsciiLetter(WESTERN_LETTERS), 5], [new RegExp(`[${WESTERN_LETTERS}]`), 9], PUNCTUATION],
  },
  {
    name: 'Shift_JIS',
    // These are kana, the common kanji, half-width kana, and all other characters.
    costs: [
      [/[\x81-\x83][^]/, 8],
      [/[\x88-\x98][^]/, 11.6],
      [/[\xa1-\xdf]/, 9],
      [/[\x99-\x9f\xe0-\xea][^]/, 17],
    ],
  },
  // In the other East Asian encodings too, the first byte tells the common characters from the rare ones.
  {
    name: 'GBK',
    costs: [
      [/[\xa1\xa3\xb0-\xd7][\xa1-\xfe]/, 11.7],
      [/[\x81-\xfe][^]/, 18],
    ],
  },
  {
    name: 'Big5',
    costs: [
      [/[\xa1\xa4-\xc6][^]/, 12.4],
      [/[\xa1-\xf9][^]/, 18],
    ],
  },
  {
    name: 'EUC-JP',
    costs: [
      [/[\xa1\xa4\xa5][\xa1-\xfe]/, 8],
      [/[\xb0-\xcf][\xa1-\xfe]/, 12],
      [/[\xa1-\xfe]{2}/, 18],
    ],
  },
  {
    name: 'EUC-KR',
    costs: [
      [/[\xb0-\xc8][\xa1-\xfe]/, 10.2],
      [/[\xa1-\xfe]{2}/, 18],
    ],
  },
];

/** Most Korean syllables consist of these letters, but less than half of those that Chinese text decodes to. */
const COMMON_SYLLABLE = /[ᄀᄂᄃᄅ-ᄇᄉᄋᄌᄎᄐ-ᄒ][ᅡ-ᅣᅥ-ᅧᅩᅪᅬ-ᅮᅲ-ᅵ](?:[ᆨᆫᆯᆷᆸᆼ]|(?![ᆨ-ᇂ]))/gu;
const RARE_SYLLABLE_BITS = 5;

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
  const words = new Set<string>();
  for (const line of lines) {
    // No East Asian character has one of these separators as its second byte.
    for (const word of line.split(/[\0- "',./;]/)) if (/[\x80-\xff]/.test(word)) words.add(word);
    if (words.size >= MAX_SAMPLED_WORDS) break;
  }
  assertOneEncoding(path, lines, [...words]);
  const sample = [...words].join(' ');
  const alphabets = Object.entries(ALPHABETS).flatMap(([name, all]) => all.map((letters) => alphabet(name, letters)));
  const ranked = [...ENCODINGS, ...alphabets].map((encoding) => ({ ...encoding, bits: bitsOf(sample, encoding) }));
  for (const { name } of ranked.sort((a, b) => a.bits - b.bits)) {
    const text = maybeDecode(bytes, name);
    if (text === null) continue;
    const examples = readable(maybeDecode(Buffer.from([...words].slice(0, 3).join(', '), 'latin1'), name) ?? '', 100);
    const encodingWarning =
      `${basename(path)} is not UTF-8. Its encoding is guessed to be ${name}, which gives ${examples}. If that is ` +
      'garbled, save the table as UTF-8 ("CSV UTF-8" in Excel, or iconv -f ITS_ENCODING -t UTF-8 old.csv > new.csv).';
    return { text, encodingWarning };
  }
  throw new Error('Windows-1252 decodes any bytes');
}

/** Rows that were added to a UTF-8 table in another encoding would garble it, and split their classes in two. */
function assertOneEncoding(path: string, lines: readonly string[], words: readonly string[]): void {
  const isUtf8Text = (latin1: string): boolean => isUtf8(Buffer.from(latin1, 'latin1'));
  const utf8Words = words.filter(isUtf8Text);
  // A Chinese character in GBK is valid UTF-8 by chance once in ten times, but longer words hardly ever are.
  const isEvidence = (word: string): boolean =>
    /^\xef\xbb\xbf|[a-z][\x80-\xff]|[\x80-\xff][a-z]|[\x80-\xff]{6}/i.test(word);
  if (utf8Words.filter(isEvidence).length < words.length / 4) return;
  const line = lines.findIndex((text) => !isUtf8Text(text)) + 1;
  throw new DataTableError(path, `It is UTF-8 in part, but line ${line} is not. Save all of its lines as UTF-8.`);
}

/** Describes one language in a single-byte encoding. A letter costs more the rarer it is, and a capital more than a small one. */
function alphabet(name: string, letters: string): Encoding {
  const upperHalf = Buffer.from(Array.from({ length: 128 }, (_, index) => 128 + index));
  const characters = name === 'Windows-1252' ? decodeText(upperHalf) : new TextDecoder(name).decode(upperHalf);
  const bytesOf = (text: string): string =>
    Array.from(text, (letter) =>
      characters.includes(letter) ? String.fromCharCode(128 + characters.indexOf(letter)) : '',
    ).join('');
  const isLatin = /\p{Script=Latin}/u.test(letters);
  // Accented Latin letters stand near ASCII letters, and the letters of other scripts never stand beside one.
  const inContext = (byte: string): string =>
    isLatin
      ? `${byte}(?:(?=[\\x80-\\xff]{0,2}[A-Za-z])|(?<=[A-Za-z][\\x80-\\xff]{1,3}))`
      : `(?<![A-Za-z])${byte}(?![A-Za-z])`;
  const notAfterLowerCase = `(?<![a-z${bytesOf(letters)}])`;
  const costs = Array.from(letters).flatMap((letter, rank): Encoding['costs'] => {
    const bits = COMMONEST_LETTER_BITS + rank * BITS_PER_FREQUENCY_RANK;
    return [
      [new RegExp(inContext(`[${bytesOf(letter)}]`)), bits],
      [new RegExp(notAfterLowerCase + inContext(`[${bytesOf(letter.toUpperCase())}]`)), bits + CAPITAL_BITS],
    ];
  });
  return { name, costs: [...costs, PUNCTUATION] };
}

/** Returns the cost of a sample in an encoding. Each byte sequence costs the bits of the first pattern it matches. */
function bitsOf(sample: string, { name, costs }: Encoding): number {
  const sequences = new RegExp([...costs.map(([{ source }]) => `(${source})`), '[^]'].join('|'), 'g');
  let bits = name === 'Windows-1252' ? -DEFAULT_ADVANTAGE_BITS : 0;
  let previous = '';
  for (const [text, ...groups] of sample.matchAll(sequences)) {
    const usual = costs.find((_, index) => groups[index] !== undefined);
    bits += usual?.[1] ?? (text < '\x80' ? ASCII_BITS : UNUSUAL_BYTE_BITS);
    if (text.length === 2 && /^[a-z]$/.test(previous)) bits += SCRIPT_CHANGE_BITS;
    previous = text;
  }
  if (name !== 'EUC-KR') return bits;
  const letters = (maybeDecode(Buffer.from(sample, 'latin1'), name) ?? '').normalize('NFD');
  // NFD splits syllables into letters. Without the common syllables, each initial consonant marks a rare one.
  return bits + RARE_SYLLABLE_BITS * (letters.replace(COMMON_SYLLABLE, '').match(/[ᄀ-ᄒ]/gu)?.length ?? 0);
}

/** Returns null if the bytes are not valid in the encoding. */
function maybeDecode(bytes: Buffer, name: string): string | null {
  if (name === 'Windows-1252') return decodeText(bytes);
  try {
    return new TextDecoder(name, { fatal: true }).decode(bytes);
  } catch {
    return null;
  }
}
