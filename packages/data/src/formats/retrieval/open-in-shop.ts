import { dataFolder, type LinkOptions } from '../../core/data-folder.ts';
import type { ImageDataset } from '../../core/image-dataset.ts';
import { textLines } from '../../core/text-lines.ts';
import { FormatError } from '../../errors.ts';
import { listedDataset, type ListedImage } from '../listed.ts';

const FORMAT = 'In-Shop Clothes Retrieval';

const IN_SHOP_LIST = 'list_eval_partition.txt';

/** The list is beside the images, or in `Eval` as in the original archive. */
const LIST_PATHS = [IN_SHOP_LIST, `Eval/${IN_SHOP_LIST}`];

const PARTS = ['train', 'query', 'gallery'] as const;

/**
 * Opens DeepFashion's In-Shop Clothes Retrieval benchmark. `list_eval_partition.txt` has the number of images, a
 * header, and then lines of `image_name item_id evaluation_status`. The images are in `img` or `Img/img`. Source: the
 * converter in OML-Team/open-metric-learning.
 *
 * @throws FormatError, DataMissingError, OutsideLinkError
 */
export async function openInShop(path: string, options: LinkOptions): Promise<ImageDataset> {
  const folder = dataFolder(path, options);
  const list = folder.pathOf(LIST_PATHS.find(folder.has) ?? IN_SHOP_LIST);
  const prefix = folder.has('Img') ? 'Img/' : '';
  const images: ListedImage[] = [];
  let numDeclared = 0;
  for await (const { text, number } of textLines(list, FORMAT)) {
    const formatError = (expected: string): FormatError =>
      new FormatError(list, FORMAT, `line ${number}: expected ${expected}, got '${text}'`);
    if (number === 1) {
      numDeclared = Number(text);
      if (!Number.isSafeInteger(numDeclared)) throw formatError('the number of images');
    } else if (number > 2) {
      const [id = '', className = '', status = '', extra] = text.trim().split(/\s+/);
      const part = PARTS.find((name) => name === status);
      if (part === undefined || extra !== undefined) throw formatError("'image_name item_id train|query|gallery'");
      images.push({ id, file: prefix + id, className, part });
    }
  }
  if (images.length !== numDeclared) {
    throw new FormatError(list, FORMAT, `its first line says ${numDeclared} images, it has ${images.length}`);
  }
  return listedDataset({ path, folder, images });
}
