import { listItem, type Markup } from '../markup.ts';

/** A convention in report.json says how a metric was computed. This maps its start to the sentence shown for it. */
const SENTENCES: readonly (readonly [start: string, sentence: string])[] = [
  [
    'similarity: cosine',
    'Similarity is the cosine of two embeddings. A zero embedding has similarity 0 to all others.',
  ],
  ['query: every entry against all others', 'Each image is a query against all other images.'],
  ['query: queries against a separate gallery', 'The queries are searched in a separate gallery.'],
  [
    "excluded: gallery entries of the query's class and camera",
    'Gallery images with the same class and camera as the query are excluded.',
  ],
  ['loneQueries: left out', 'A query with no gallery image of its class is excluded from all metrics.'],
  ['ties: by gallery index', 'Ties in similarity are broken by gallery index, lowest first.'],
  ['map: plain', 'mAP averages the precision at each correct result over the whole gallery, without interpolation.'],
  [
    'mapAtR: R = ',
    'mAP@R sums the precision at each correct result among the R nearest and divides by R, the number of gallery images of the query’s class without the query itself.',
  ],
  ['pairs: all pairs', 'Every pair of two different images is counted once.'],
  ['accept: score at least', 'A pair is accepted if its similarity is at least the threshold.'],
  [
    'tarAtFar: rule at-most',
    'TAR at FAR uses the lowest threshold whose false accept rate does not exceed the target.',
  ],
];

/** The texts of these conventions are sentences already. */
const WHOLE_SENTENCE = /^(?:trainedClasses|leftOut|selection|copies|margins): /;

/** Lists how the metrics were computed, with one sentence for each convention. */
export function conventionItems(conventions: readonly string[]): Markup[] {
  return [...new Set(conventions.map(sentenceOf))].map(listItem);
}

function sentenceOf(convention: string): string {
  const known = SENTENCES.find(([start]) => convention.startsWith(start));
  if (known !== undefined) return known[1];
  // Any other convention keeps its text, and its camelCase name is spelled out as words.
  const text = convention
    .replace(WHOLE_SENTENCE, '')
    .replace(/^\w+(?=: )/, (name) => name.replaceAll(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`));
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
}
