import { textLines } from '../../core/text-lines.ts';
import { FormatError } from '../../errors.ts';

/** This is a FaceScrub probe (a query), or a MegaFace distractor (a gallery face that matches no query). */
export interface MegafaceImage {
  /** This is the path as the list spells it. */
  readonly path: string;
  /** This is the image's folder: the person in FaceScrub, and `album/person` in MegaFace. */
  readonly person: string;
  readonly isNoisy: boolean;
}

/**
 * Reads a list with one image path on each line, and marks the images that the published noise list names. FaceScrub's
 * noise list has file names. MegaFace's has `folder/folder/file`, in the second column if there are two. Lines that
 * start with # are comments.
 * Source: deepinsight/insightface recognition/_evaluation_/megaface/remove_noises.py.
 *
 * @param noises The path of the noise list, or null if there is none.
 * @throws FormatError, DataMissingError
 */
export async function readMegafaceList(
  collection: 'facescrub' | 'megaface',
  list: string,
  noises: string | null,
): Promise<MegafaceImage[]> {
  const noisy = noises === null ? new Set<string>() : await readNoises(noises);
  const numFolders = collection === 'facescrub' ? 1 : 2;
  const images: MegafaceImage[] = [];
  for await (const { text, number } of textLines(list, 'a list of faces')) {
    const path = text.trim();
    const parts = path.split('/');
    if (parts.length <= numFolders) {
      const found = `line ${number}: expected ${numFolders} folders and a file, got '${text}'`;
      throw new FormatError(list, 'a list of faces', found);
    }
    const file = parts.at(-1) as string;
    const person = parts.slice(-1 - numFolders, -1).join('/');
    images.push({ path, person, isNoisy: noisy.has(collection === 'facescrub' ? file : `${person}/${file}`) });
  }
  return images;
}

async function readNoises(path: string): Promise<Set<string>> {
  const names = new Set<string>();
  for await (const { text } of textLines(path, 'a list of noisy faces')) {
    if (text.startsWith('#')) continue;
    const columns = text.trim().split('\t');
    names.add((columns.length > 1 ? columns[1] : columns[0]) as string);
  }
  return names;
}
