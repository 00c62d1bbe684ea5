import type { Item, Part } from '../contract.ts';
import { looseClassKey } from './describe.ts';
import type { DatasetPairs, ImageDataset } from './image-dataset.ts';
import { READER_VERSION, type ReaderOptions } from './reader-version.ts';
import { SkipLog } from './skipped-files.ts';
import { subset } from './subset.ts';

export interface UnknownLabelOptions extends ReaderOptions {
  /**
   * The labels that stand for "not identified", whose images belong to no class: `auto` for the usual ones, such as
   * `unknown`, `keep` for none, or a comma-separated list, which may include `auto`. Default: `auto`.
   */
  readonly unknownLabels?: string | undefined;
}

type ReadingOptions = UnknownLabelOptions & { readonly allowLooseImages?: boolean };

/** These are matched in lower case and without separators. A numbered label, such as `unknown_07`, is one individual. */
const NOT_IDENTIFIED = new RegExp(
  `^(?:${[
    '(?:unknown|unidentified|unlabell?ed|unrecogni[sz]ed|new)(?:id|identity|individual|class|label|person|people|face|animal|whale|turtle|item|product|object)s?',
    'un(?:known?s?|kown|k|identified|identifiable|labell?ed|assigned|sorted|classified|categori[sz]ed|defined|named|recogni[sz]ed|specified)',
    'not?(?:id|identified|identity|known|label|labell?ed|match|class|assigned|available|applicable)',
    'none|null|nan|na|missing|tbd|others?|misc(?:ellaneous)?|unrelatedandnonfaces',
    'unbekannt|inconnue?s?|desconocid[oa]s?|desconhecid[oa]s?|sconosciut[oa]|onbekend|nieznany|неизвестно|未知|不明',
  ].join('|')})$`,
);

/** Tells whether a label stands for "not identified". Only the last folder of a path such as `fruit/unknown` counts. */
export function isUnknownLabel(label: string, unknownLabels = 'auto'): boolean {
  if (unknownLabels === 'keep') return false;
  const listed = unknownLabels.split(',').map(looseClassKey);
  const isUnknown = (name: string): boolean =>
    listed.some((entry) => (entry === 'auto' ? isUsualUnknownLabel(name) : entry === name));
  const key = looseClassKey(label);
  return isUnknown(key) || (key.includes('/') && isUnknown(key.slice(key.lastIndexOf('/') + 1)));
}

/** Returns a test for the labels whose images a reader leaves out. `allowLooseImages` makes labels optional. */
export function unknownLabelTest(options: ReadingOptions): (label: string) => boolean {
  const { readerVersion = READER_VERSION, unknownLabels = 'auto', allowLooseImages = false } = options;
  // A run keeps the `readerVersion` that it began with. Versions 1 and 2 leave out no label by default.
  const isLegacyDefault = readerVersion < 3 && unknownLabels === 'auto';
  if (allowLooseImages || isLegacyDefault) return () => false;
  const cache = new Map<string, boolean>();
  return (label) => {
    const answer = cache.get(label) ?? isUnknownLabel(label, unknownLabels);
    cache.set(label, answer);
    return answer;
  };
}

/**
 * A gallery keeps its unidentified images, which match no query. It still loses the labels that the user has listed, and
 * the label -1, which marks junk that no benchmark ranks.
 */
export function isDistractor(label: string, part: Part | undefined, options: UnknownLabelOptions): boolean {
  const { readerVersion = READER_VERSION, unknownLabels = 'auto' } = options;
  if (readerVersion < 6 || part !== 'gallery' || /(^|\/)[-−]0*1(\.0+)?$/.test(label)) return false;
  const listed = unknownLabels.split(',').filter((entry) => looseClassKey(entry) !== 'auto');
  return !listed.some((entry) => isUnknownLabel(label, entry));
}

/** Leaves out the unidentified images of a data set whose reader has made a class of them. */
export function withoutUnknownClasses(dataset: ImageDataset, options: ReadingOptions): ImageDataset {
  const { classes, name, caveats, skipped = [] } = dataset;
  const isUnknown = unknownLabelTest(options);
  if (!classes.some(isUnknown)) return dataset;
  const isKept = ({ classIndex, part }: Item): boolean =>
    !isUnknown(classes[classIndex] as string) || isDistractor(classes[classIndex] as string, part, options);
  const skipLog = new SkipLog();
  const withImages = new Set<number>();
  dataset.items.forEach((item) => {
    if (isKept(item)) withImages.add(item.classIndex);
    else skipLog.add('unknownLabel', classes[item.classIndex] as string);
  });
  const known = [...classes.keys()].filter((index) => withImages.has(index) || !isUnknown(classes[index] as string));
  const { pairs, warnings } = pairsWithout(dataset, isKept);
  return {
    ...(pairs && { pairs }),
    ...subset(dataset, known, name, `${known.length} of these classes are identified`, isKept),
    caveats: [...caveats, ...skipLog.lines, ...warnings],
    skipped: [...skipped, ...skipLog.skipped],
    [Symbol.asyncDispose]: () => dataset[Symbol.asyncDispose](),
  };
}

/** Keeps the verification pairs of which both images remain, with the indices that those get. */
function pairsWithout(
  { items, pairs }: ImageDataset,
  isKept: (item: Item) => boolean,
): { pairs?: DatasetPairs; warnings: string[] } {
  if (pairs === undefined) return { warnings: [] };
  let numKept = 0;
  const newIndexOf = items.map((item) => (isKept(item) ? numKept++ : -1));
  const moved = pairs.items.map((item) => newIndexOf[item] as number);
  const isWhole = (pair: number): boolean => moved[2 * pair] !== -1 && moved[2 * pair + 1] !== -1;
  const same = pairs.same.filter((_, pair) => isWhole(pair));
  const numLost = pairs.same.length - same.length;
  const warning = `${numLost} of the ${pairs.same.length} pairs have an image with an unknown label and are left out, so the folds are not the published ones`;
  return {
    ...(same.length > 0 && { pairs: { items: moved.filter((_, at) => isWhole(Math.floor(at / 2))), same } }),
    warnings: numLost === 0 ? [] : [warning],
  };
}

function isUsualUnknownLabel(name: string): boolean {
  const isPlaceholder = /^(?:[-−]0*1|\?+|-{2,})$/.test(name); // This matches `-1`, `???` and `--`.
  return isPlaceholder || NOT_IDENTIFIED.test(name.replace(/[\s\p{P}<>]/gu, ''));
}
