import { readdirSync } from 'node:fs';
import { type DataFolder, dataFolder, type LinkOptions } from '../../core/data-folder.ts';
import type { DatasetList, ImageDataset } from '../../core/image-dataset.ts';
import { asDataError } from '../folder.ts';
import { listedDataset } from '../listed.ts';
import { IJB_LIST, ijbPrefix, readIjbImages } from './ijb-lists.ts';

/**
 * Opens the IJB-B or IJB-C face benchmark, with its folders `loose_crop` and `meta`. Each image is aligned by its
 * landmarks. A class is a template: a set of images of one person, who may have several such sets. `readIjbImages` and
 * `readTemplatePairs` give the metadata in the same order.
 *
 * @throws FormatError, DataMissingError, NoImagesError, OutsideLinkError
 */
export async function openIjb(path: string, options: LinkOptions): Promise<ImageDataset> {
  const folder = dataFolder(path, options);
  const prefix = ijbPrefix(folder.path);
  const lists = listsOf(folder);
  const { names, landmarks, templates } = await readIjbImages(folder.path);
  return listedDataset({
    path,
    name: prefix === 'ijbb' ? 'IJB-B' : 'IJB-C',
    folder,
    lists,
    images: names.map((name, index) => ({
      // A photograph with several faces is listed once for each, so the id includes the row.
      id: `${name}#${index}`,
      file: `loose_crop/${name}`,
      className: String(templates[index]),
      landmarks: Array.from(landmarks.subarray(10 * index, 10 * index + 10)),
    })),
  });
}

/** Returns all metadata files, including those that only evaluation reads. @throws OutsideLinkError, DataUnreadableError */
function listsOf(folder: DataFolder): DatasetList[] {
  try {
    const names = readdirSync(folder.pathOf('meta')).map((file) => `meta/${file}`);
    return names.map((name) => ({ name, path: folder.pathOf(name) })).filter(({ name }) => IJB_LIST.test(name));
  } catch (error) {
    throw asDataError(folder.path, error);
  }
}
