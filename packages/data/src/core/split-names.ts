import type { Part } from '../contract.ts';

/** A `Part` is one of a data set's predefined splits. Folders and table cells may call it by these names. */
const SPELLINGS: Readonly<Record<Part, readonly string[]>> = {
  train: ['train', 'training'],
  validation: ['val', 'valid', 'validation', 'validate', 'dev'],
  test: ['test', 'tests', 'testing', 'eval', 'evaluation', 'holdout'],
  query: ['query', 'queries', 'probe', 'probes'],
  gallery: ['gallery', 'galleries', 'reference', 'references', 'database'],
};

const PART_OF_WORD: ReadonlyMap<string, Part> = new Map(
  Object.entries(SPELLINGS).flatMap(([part, words]) =>
    words.flatMap((word) => ['', 'set', 'data', 'images'].map((suffix) => [word + suffix, part as Part] as const)),
  ),
);

/** These words add nothing to a split's name, as in `train_images` or `bounding_box_test`. */
const FILLER = /^(?:set|data|dataset|split|images?|imgs?|photos?|bounding|box)$/;

/** A name such as `cars_train` consists of a split and a qualifier, which is its other words. */
export interface SplitName {
  readonly part: Part;
  /** This is '' for a plain split name such as `Train`, `val2017` or `test_set`. */
  readonly qualifier: string;
}

/** Returns null unless the name mentions exactly one split. */
export function parseSplitName(name: string): SplitName | null {
  const spaced = name.replace(/([a-z])([A-Z])/g, '$1 $2').toLowerCase();
  const words = (spaced.match(/\p{L}+/gu) ?? []).filter((word) => !FILLER.test(word));
  const [part, another] = words.flatMap((word) => PART_OF_WORD.get(word) ?? []);
  if (part === undefined || another !== undefined) return null;
  return { part, qualifier: words.filter((word) => !PART_OF_WORD.has(word)).join(' ') };
}

/** Returns the split that a plain split name stands for. */
export function partOfName(name: string): Part | undefined {
  const parsed = parseSplitName(name);
  return parsed?.qualifier === '' ? parsed.part : undefined;
}

/** Tells whether a name such as `trainval` or `train_all` stands for all the images that may be trained. */
export function isFullTrainingSet(name: string): boolean {
  return /^train(?:ing)?[ _+-]?(?:all|val(?:id(?:ation)?)?)$/i.test(name);
}

/**
 * Finds the splits among sibling folders. A qualified name counts only beside another split with the same qualifier:
 * `cars_train` and `cars_test` are splits, but `bullet_train` and `art_gallery` are not.
 */
export function splitsAmong(names: readonly string[]): Map<string, Part> {
  const named = names.flatMap((name) => {
    const parsed = parseSplitName(name);
    return parsed === null ? [] : [{ name, ...parsed }];
  });
  const splits = named.filter(
    ({ part, qualifier }) =>
      qualifier === '' || named.some((other) => other.qualifier === qualifier && other.part !== part),
  );
  const parts = new Map(splits.map(({ name, part }) => [name, part]));
  const lacksTrainingSplit = parts.size > 0 && ![...parts.values()].includes('train');
  const [fullTrainingSet] = names.filter(isFullTrainingSet).sort();
  if (!lacksTrainingSplit || fullTrainingSet === undefined) return parts;
  // `train_all` or `trainval` becomes the training split. `trainval` contains the images of `val`, which is dropped.
  const containsValidation = /val/i.test(fullTrainingSet);
  for (const [name, part] of parts) if (containsValidation && part === 'validation') parts.delete(name);
  return parts.set(fullTrainingSet, 'train');
}

/**
 * Returns a function that maps each split to its role in evaluation. If there are queries but no gallery, or the
 * reverse, the test or validation images take the missing role, as in VeRi-776. Without those, the lone queries or
 * gallery become the test split. A data set with a single split counts as having none.
 */
export function resolveSplitRoles(present: ReadonlySet<Part>): (part: Part) => Part | undefined {
  if (present.size < 2) return () => undefined;
  if (present.has('query') === present.has('gallery')) return (part) => part;
  const [alone, missing] = present.has('query') ? (['query', 'gallery'] as const) : (['gallery', 'query'] as const);
  const partner = (['test', 'validation'] as const).find((part) => present.has(part));
  if (partner === undefined) return (part) => (part === alone ? 'test' : part);
  return (part) => (part === partner ? missing : part);
}
