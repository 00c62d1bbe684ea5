import { PairListError } from './errors.ts';
import type { ListedImage, PairList } from './pair-list.ts';

/** The pairs of a list as indices, in the list's order. */
export interface LocatedPairs {
  /** Positions in `paths` of the images that the list names, each once, ascending. */
  readonly images: Int32Array;
  /** The pairs as indices into `images`, laid out as [first, second, first, second, …]. */
  readonly pairs: Int32Array;
  /** This is 1 for a same-class pair and 0 otherwise. */
  readonly same: Uint8Array;
}

/**
 * Finds the images of a pair list among paths in LFW's layout, such as `Abel_Pacheco/Abel_Pacheco_0004.jpg`. The parent folder
 * gives the name, and the end of the file name gives the number, so `Abel_Pacheco/4.png` matches too.
 *
 * @param where - The name of the dataset in error messages.
 * @throws PairListError that names the line of a missing or ambiguous image
 * @example
 * const list = parsePairList('2 1\nAda 1 2\nAda 1 Bob 1\nBob 1 2\nAda 2 Bob 2');
 * const { images, pairs, same } = locatePairs(list, ['Ada/1.jpg', 'Ada/2.jpg', 'Bob/1.jpg', 'Bob/2.jpg'], 'faces');
 */
export function locatePairs(list: PairList, paths: readonly string[], where: string): LocatedPairs {
  const found = findImages(paths);
  const positionOf = (image: ListedImage, line: number): number => {
    const [position, another] = found.get(image.name.normalize('NFC'))?.get(image.number) ?? [];
    if (position === undefined) {
      const folder = found.has(image.name.normalize('NFC'))
        ? `the folder '${image.name}' has no such number`
        : 'no folder has that name';
      throw new PairListError(line, `expected the image ${pathOf(image)} in ${where}: ${folder}`);
    }
    if (another !== undefined) {
      throw new PairListError(
        line,
        `expected one image ${pathOf(image)}, ${where} has ${paths[position]} and ${paths[another]}; take one away`,
      );
    }
    return position;
  };
  const positions = list.pairs.flatMap((pair) => [pair.first, pair.second].map((one) => positionOf(one, pair.line)));
  const images = Int32Array.from(new Set(positions)).sort();
  const indexOf = new Map([...images].map((position, index) => [position, index]));
  return {
    images,
    pairs: Int32Array.from(positions, (position) => indexOf.get(position) as number),
    same: Uint8Array.from(list.pairs, ({ same }) => Number(same)),
  };
}

/** Groups the indices of the paths by class name and image number. */
function findImages(paths: readonly string[]): ReadonlyMap<string, ReadonlyMap<number, readonly number[]>> {
  const byName = new Map<string, Map<number, number[]>>();
  paths.forEach((path, position) => {
    const [file = '', name = ''] = path.normalize('NFC').split('/').toReversed();
    const stem = file.replace(/\.[^.]*$/, '');
    const digits = stem.startsWith(`${name}_`) ? stem.slice(name.length + 1) : stem;
    const byNumber = byName.get(name) ?? new Map<number, number[]>();
    byName.set(name, byNumber);
    if (!/^\d+$/.test(digits)) return; // No list can name this image.
    const positions = byNumber.get(Number(digits));
    if (positions === undefined) byNumber.set(Number(digits), [position]);
    else positions.push(position);
  });
  return byName;
}

/** Returns an image's path in LFW's layout, without the extension. */
function pathOf({ name, number }: ListedImage): string {
  return `${name}/${name}_${String(number).padStart(4, '0')}`;
}
