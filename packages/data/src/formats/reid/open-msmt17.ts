import type { Part } from '../../contract.ts';
import { dataFolder, type LinkOptions } from '../../core/data-folder.ts';
import type { ImageDataset } from '../../core/image-dataset.ts';
import { textLines } from '../../core/text-lines.ts';
import { FormatError } from '../../errors.ts';
import { listedDataset, type ListedImage } from '../listed.ts';
import { shortListNotes } from '../published-lists.ts';

const FORMAT = 'MSMT17';

/** The split that each list holds. */
const MSMT17_LISTS: Readonly<Record<string, Part>> = {
  'list_train.txt': 'train',
  'list_val.txt': 'validation',
  'list_query.txt': 'query',
  'list_gallery.txt': 'gallery',
};

/**
 * Opens version 1 or 2 of the MSMT17 re-ID benchmark. Its four lists have lines of `path person`, and the images are in
 * `train` and `test`, or `mask_train_v2` and `mask_test_v2`. The camera is the third field of a file name. Training and
 * test persons are both numbered from 0, and are distinct classes. The images of `list_val.txt` are not trained.
 * Source: JDAI-CV/fast-reid fastreid/data/datasets/msmt17.py.
 *
 * @throws FormatError, DataMissingError, OutsideLinkError
 */
export async function openMsmt17(path: string, options: LinkOptions): Promise<ImageDataset> {
  const data = dataFolder(path, options);
  const folderOf = (part: Part): string => {
    const side = part === 'train' || part === 'validation' ? 'train' : 'test';
    const folder = [side, `mask_${side}_v2`].find(data.has);
    if (folder === undefined) throw new FormatError(path, FORMAT, `it has no folder ${side} or mask_${side}_v2`);
    return folder;
  };
  const images: ListedImage[] = [];
  const caveats: string[] = [];
  for (const [name, part] of Object.entries(MSMT17_LISTS)) {
    const list = data.pathOf(name);
    const folder = folderOf(part);
    const numBefore = images.length;
    for await (const { text, number } of textLines(list, FORMAT)) {
      const pathAndPerson = /^(\S+)\s+(\d{1,9})\s*$/.exec(text);
      const camera =
        pathAndPerson === null ? undefined : /^[^_]*_[^_]*_(\d{1,3})_/.exec(pathAndPerson[1] as string)?.[1];
      if (pathAndPerson === null || camera === undefined) {
        const expected = "expected '0000/0000_000_01_0303morning_0008_0.jpg 0'";
        throw new FormatError(list, FORMAT, `line ${number}: ${expected}, got '${text}'`);
      }
      const side = folder.includes('train') ? 'train' : 'test';
      const className = `${side}/${(pathAndPerson[2] as string).padStart(4, '0')}`;
      // Group 1 is the path, and group 2 the person. A data set calls an image's camera its `source`.
      images.push({ id: `${folder}/${pathAndPerson[1]}`, className, source: String(Number(camera)), part });
    }
    // If the last image is of another split, this list was empty.
    // Only list_val.txt may be empty, because users move its lines to list_train.txt to train on them.
    if (part !== 'validation' && images.at(-1)?.part !== part) {
      throw new FormatError(path, FORMAT, `no image is listed for ${part}`);
    }
    caveats.push(...shortListNotes(list, images.length - numBefore));
  }
  return listedDataset({ path, folder: data, images, caveats });
}
