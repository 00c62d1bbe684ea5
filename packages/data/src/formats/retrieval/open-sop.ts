import type { Part } from '../../contract.ts';
import { dataFolder, type LinkOptions } from '../../core/data-folder.ts';
import type { ImageDataset } from '../../core/image-dataset.ts';
import { textLines } from '../../core/text-lines.ts';
import { FormatError } from '../../errors.ts';
import { listedDataset, type ListedImage } from '../listed.ts';
import { shortListNotes } from '../published-lists.ts';

const FORMAT = 'Stanford Online Products';

const LISTS: Readonly<Record<string, Part>> = { 'Ebay_train.txt': 'train', 'Ebay_test.txt': 'test' };

/**
 * Opens the Stanford Online Products benchmark. `Ebay_train.txt` and `Ebay_test.txt` have a header, and then lines of
 * `image_id class_id super_class_id path`.
 * Source: KevinMusgrave/pytorch-metric-learning src/pytorch_metric_learning/datasets/sop.py.
 *
 * @throws FormatError, DataMissingError, OutsideLinkError
 */
export async function openStanfordProducts(path: string, options: LinkOptions): Promise<ImageDataset> {
  const folder = dataFolder(path, options);
  const images: ListedImage[] = [];
  const caveats: string[] = [];
  for (const [name, part] of Object.entries(LISTS)) {
    const list = folder.pathOf(name);
    const numBefore = images.length;
    for await (const { text, number } of textLines(list, FORMAT)) {
      if (number === 1 && /^image_id\s/.test(text)) continue;
      const found = /^\d+\s+(\d{1,9})\s+\d+\s+(\S+)\s*$/.exec(text);
      if (found === null) {
        const expected = "expected 'image_id class_id super_class_id path'";
        throw new FormatError(list, FORMAT, `line ${number}: ${expected}, got '${text}'`);
      }
      images.push({ id: found[2] as string, className: found[1] as string, part });
    }
    if (images.at(-1)?.part !== part) throw new FormatError(path, FORMAT, `no image is listed for ${part}`);
    caveats.push(...shortListNotes(list, images.length - numBefore));
  }
  return listedDataset({ path, folder, images, caveats });
}
