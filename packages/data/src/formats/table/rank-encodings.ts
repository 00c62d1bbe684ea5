// This file guesses a text's legacy encoding by maximum likelihood. Each candidate gives every character a cost in
// bits, about −log₂ of its probability, and the lowest sum wins. In the bytes `caf\xe9`, Windows-1252 reads a common
// `é` (3.3 bits), whereas Windows-1251 reads a Cyrillic `й` beside a Latin letter, which is unusual (14 bits).
// Detectors such as ICU's count letter triples of running text, and mostly fail on a list of labels.
import { decodeText } from '@circlet/common';

/** Returns the names of encodings, the likeliest first. `sample` has one character for each byte, as in Latin-1. */
export function rankEncodings(sample: string): string[] {
  const languages = Object.entries(ALPHABETS).flatMap(([name, all]) => all.map((letters) => alphabet(name, letters)));
  return [...ENCODINGS, ...languages]
    .map((encoding) => ({ name: encoding.name, bits: bitsOf(sample, encoding) }))
    .sort((a, b) => a.bits - b.bits)
    .map(({ name }) => name);
}

/** A candidate, with the costs of its usual byte sequences. One encoding may have a candidate for each language. */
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

/** These candidates have costs by byte range: western text of no particular language, and East Asian text. */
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
  const letterSoonAfter = '(?=[\\x80-\\xff]{0,2}[A-Za-z])';
  // The lookbehind follows the matched byte and counts it too, so {1,3} allows the same gap as {0,2} above.
  const letterShortlyBefore = '(?<=[A-Za-z][\\x80-\\xff]{1,3})';
  const inContext = (byte: string): string =>
    isLatin ? `${byte}(?:${letterSoonAfter}|${letterShortlyBefore})` : `(?<![A-Za-z])${byte}(?![A-Za-z])`;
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
  // Capture group i is the pattern of `costs[i]`, and `[^]` matches any other byte.
  const sequences = new RegExp([...costs.map(([{ source }]) => `(${source})`), '[^]'].join('|'), 'g');
  let bits = name === 'Windows-1252' ? -DEFAULT_ADVANTAGE_BITS : 0;
  let previous = '';
  for (const [text, ...groups] of sample.matchAll(sequences)) {
    const usual = costs.find((_, index) => groups[index] !== undefined);
    bits += usual?.[1] ?? (text < '\x80' ? ASCII_BITS : UNUSUAL_BYTE_BITS);
    const isEastAsian = text.length === 2;
    if (isEastAsian && /^[a-z]$/.test(previous)) bits += SCRIPT_CHANGE_BITS;
    previous = text;
  }
  return name === 'EUC-KR' ? bits + RARE_SYLLABLE_BITS * countRareKoreanSyllables(sample) : bits;
}

function countRareKoreanSyllables(sample: string): number {
  const letters = (maybeDecode(Buffer.from(sample, 'latin1'), 'EUC-KR') ?? '').normalize('NFD');
  // NFD splits syllables into letters. Without the common syllables, each initial consonant marks a rare one.
  return letters.replace(COMMON_SYLLABLE, '').match(/[ᄀ-ᄒ]/gu)?.length ?? 0;
}

/** Returns null if the bytes are not valid in the encoding. */
export function maybeDecode(bytes: Buffer, name: string): string | null {
  // Some versions of Node's TextDecoder take Windows-1252 for Latin-1, whereas `decodeText` has its own table.
  if (name === 'Windows-1252') return decodeText(bytes);
  try {
    return new TextDecoder(name, { fatal: true }).decode(bytes);
  } catch {
    return null;
  }
}
