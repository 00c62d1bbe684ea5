import { basename } from 'node:path';
import { dataFolder, type LinkOptions } from '../../core/data-folder.ts';
import type { ImageDataset } from '../../core/image-dataset.ts';
import { listedDataset, type ListedImage } from '../listed.ts';
import { type MegafaceImage, readMegafaceList } from './megaface.ts';

/**
 * Opens MegaFace challenge 1 in the layout of InsightFace's testpack. `facescrub_lst` lists the probes, which become
 * the `query` split, and `megaface_lst` the distractors, which become `gallery`. Their paths are relative to
 * `facescrub_images` and `megaface_images`, or to the root if that folder is missing or already in the path. Images in
 * the optional `facescrub_noises.txt` and `megaface_noises.txt` are skipped.
 *
 * @throws FormatError, DataMissingError, NoImagesError, OutsideLinkError
 */
export async function openMegaface(path: string, options: LinkOptions): Promise<ImageDataset> {
  const folder = dataFolder(path, options);
  const name = basename(folder.path);
  const readList = async (collection: 'facescrub' | 'megaface'): Promise<MegafaceImage[]> => {
    const noises = `${collection}_noises.txt`;
    const list = folder.pathOf(`${collection}_lst`);
    const images = await readMegafaceList(collection, list, folder.has(noises) ? folder.pathOf(noises) : null);
    const prefix = `${collection}_images/`;
    if (!folder.has(prefix)) return images;
    return images.map((image) => (image.path.startsWith(prefix) ? image : { ...image, path: prefix + image.path }));
  };
  const [probes, distractors] = [await readList('facescrub'), await readList('megaface')];
  const all = [...probes, ...distractors];
  const images = all.flatMap(({ path: id, person, isNoisy }, index): ListedImage[] => {
    if (isNoisy) return [];
    const isProbe = index < probes.length;
    return [{ id, className: `${isProbe ? 'facescrub' : 'megaface'}/${person}`, part: isProbe ? 'query' : 'gallery' }];
  });
  const numNoisy = all.length - images.length;
  const caveats = numNoisy > 0 ? [`${name}: ${numNoisy} noisy images are skipped`] : [];
  return listedDataset({ path, name, folder, images, caveats, numIgnored: numNoisy });
}
