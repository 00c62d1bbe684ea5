import { textLines } from '../../core/text-lines.ts';
import { FormatError } from '../../errors.ts';

/** An image of MegaFace's distractors or of FaceScrub's probes, as a list names it. */
export interface MegafaceImage {
  /** As the list has it. */
  readonly path: string;
  /** Folder of the image: the person in FaceScrub, `album/person` in MegaFace. */
  readonly person: string;
  readonly isNoisy: boolean;
}

/**
 * A list of images, a path on each line, with the published noise list. FaceScrub's noise list names files; MegaFace's names
 * `folder/folder/file`, in the second column where there are two. Lines with # are remarks.
 * Source: deepinsight/insightface recognition/_evaluation_/megaface/remove_noises.py.
 *
 * @param noises null: none is noisy
 * @throws FormatError, DataMissingError
 */
export async function readMegafaceList(
  of: 'facescrub' | 'megaface',
  list: string,
  noises: string | null,
): Promise<MegafaceImage[]> {
  const noisy = noises === null ? new Set<string>() : await readNoises(noises);
  const numFolders = of === 'facescrub' ? 1 : 2;
  const images: MegafaceImage[] = [];
  for await (const { text, number } of textLines(list, 'a list of faces')) {
    const path = text.trim();
    const parts = path.split('/');
    if (parts.length <= numFolders) {
      throw new FormatError(
        list,
        'a list of faces',
        `line ${number}: expected ${numFolders} folders and a file, got '${text}'`,
      );
    }
    const file = parts.at(-1) as string;
    const person = parts.slice(-1 - numFolders, -1).join('/');
    images.push({ path, person, isNoisy: noisy.has(of === 'facescrub' ? file : `${person}/${file}`) });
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
