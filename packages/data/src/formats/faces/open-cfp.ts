import { basename, posix } from 'node:path';
import { readable } from '@circlet/common';
import { dataFolder, type DataFolder, type LinkOptions } from '../../core/data-folder.ts';
import type { DatasetPairs, ImageDataset } from '../../core/image-dataset.ts';
import { textLines } from '../../core/text-lines.ts';
import { FormatError } from '../../errors.ts';
import { listedDataset, type ListedImage } from '../listed.ts';

const FORMAT = 'a list of CFP';
const NUM_FOLDS = 10;

/** FP pairs a frontal face with a profile, and FF with another frontal face. */
type CfpProtocol = 'FP' | 'FF';

/** This maps the number of an image in the lists of pairs to its index in the data set. */
type IndexByNumber = ReadonlyMap<number, number>;

/**
 * Opens Celebrities in Frontal-Profile (Sengupta et al., WACV 2016) with the ten folds of one protocol.
 * `Protocol/Pair_list_F.txt` and `Pair_list_P.txt` number the frontal and the profile images, and `same.txt` and
 * `diff.txt` in `Protocol/Split/FP/01` to `10` pair those numbers. Source: the data set's Readme.txt.
 *
 * @throws FormatError, DataMissingError, NoImagesError, OutsideLinkError
 */
export async function openCfp(path: string, protocol: CfpProtocol, options: LinkOptions): Promise<ImageDataset> {
  const folder = dataFolder(path, options);
  const images: ListedImage[] = [];
  const frontal = await appendImages(folder.pathOf('Protocol/Pair_list_F.txt'), images);
  const second = protocol === 'FF' ? frontal : await appendImages(folder.pathOf('Protocol/Pair_list_P.txt'), images);
  const pairs = await readFolds(folder, protocol, [frontal, second], images);
  return { ...listedDataset({ path, name: `${basename(folder.path)} (CFP-${protocol})`, folder, images }), pairs };
}

/** Appends the images of a list whose lines read `1 ../Data/Images/001/frontal/01.jpg`. The person is `001`. */
async function appendImages(list: string, images: ListedImage[]): Promise<IndexByNumber> {
  const indices = new Map<number, number>();
  for await (const { text, number: line } of textLines(list, FORMAT)) {
    const [, number, file = ''] = /^(\d{1,9})\s+(\S.*)$/.exec(text.trim()) ?? [];
    const id = posix.join('Protocol', file.replaceAll('\\', '/'));
    const className = id.split('/').at(-3);
    if (number === undefined || className === undefined) {
      const reason = `line ${line}: expected '1 ../Data/Images/001/frontal/01.jpg', got '${readable(text, 100)}'`;
      throw new FormatError(list, FORMAT, reason);
    }
    if (indices.has(Number(number))) throw new FormatError(list, FORMAT, `line ${line}: ${number} is used twice`);
    indices.set(Number(number), images.length);
    images.push({ id, className });
  }
  return indices;
}

/** Reads the pairs fold by fold. All lists must be equally long, because the folds are told apart by position. */
async function readFolds(
  folder: DataFolder,
  protocol: CfpProtocol,
  indexMapsByColumn: readonly [IndexByNumber, IndexByNumber],
  images: readonly ListedImage[],
): Promise<DatasetPairs> {
  const [items, same]: [number[], number[]] = [[], []];
  const lengths = new Map<string, number>();
  for (let fold = 1; fold <= NUM_FOLDS; fold++) {
    for (const kind of ['same', 'diff']) {
      const list = folder.pathOf(`Protocol/Split/${protocol}/${String(fold).padStart(2, '0')}/${kind}.txt`);
      const numBefore = same.length;
      for await (const { text, number: line } of textLines(list, FORMAT)) {
        const lineError = (expected: string): FormatError =>
          new FormatError(list, FORMAT, `line ${line}: expected ${expected}, got '${readable(text, 100)}'`);
        const numbers = /^(\d{1,9})\s*,\s*(\d{1,9})$/.exec(text.trim())?.slice(1) ?? [];
        const [first, second] = indexMapsByColumn.map((indexMap, column) => indexMap.get(Number(numbers[column])));
        if (first === undefined || second === undefined) throw lineError("two listed images' numbers, such as '5,1'");
        const isSame = images[first]?.className === images[second]?.className;
        if (isSame !== (kind === 'same')) throw lineError(isSame ? 'two people' : 'two images of one person');
        items.push(first, second);
        same.push(Number(isSame));
      }
      lengths.set(list, same.length - numBefore);
    }
  }
  const longest = Math.max(1, ...lengths.values());
  for (const [list, length] of lengths) {
    if (length < longest)
      throw new FormatError(list, FORMAT, `it has ${length} pairs, and every list needs ${longest}`);
  }
  return { items: Int32Array.from(items), same: Uint8Array.from(same) };
}
