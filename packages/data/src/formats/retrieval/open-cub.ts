import { dataFolder, type LinkOptions } from '../../core/data-folder.ts';
import type { ImageDataset } from '../../core/image-dataset.ts';
import { textLines } from '../../core/text-lines.ts';
import { FormatError } from '../../errors.ts';
import { listedDataset, type ListedImage } from '../listed.ts';

const FORMAT = 'CUB-200-2011';

/** Published retrieval results train on the first half of the classes and hold out the rest. */
const NUM_TRAIN_CLASSES = 100;

/**
 * Opens the CUB-200-2011 retrieval benchmark from `images.txt` (`id path`), `image_class_labels.txt` (`id class`) and
 * the folder `images`. Classes 1 to 100 are `train`, and 101 to 200 are `test`. `train_test_split.txt` is for
 * classification and is not used.
 * Source: KevinMusgrave/pytorch-metric-learning src/pytorch_metric_learning/datasets/cub.py.
 *
 * @throws FormatError, DataMissingError, OutsideLinkError
 */
export async function openCub(path: string, options: LinkOptions): Promise<ImageDataset> {
  const folder = dataFolder(path, options);
  const classOf = new Map<string, number>();
  for await (const [id, label] of readTwoColumns(folder.pathOf('image_class_labels.txt'), /^(\d+)\s+(\d{1,9})\s*$/)) {
    classOf.set(id, Number(label));
  }
  const images: ListedImage[] = [];
  for await (const [id, file] of readTwoColumns(folder.pathOf('images.txt'), /^(\d+)\s+(\S.*?)\s*$/)) {
    const label = classOf.get(id);
    if (label === undefined) throw new FormatError(path, FORMAT, `image ${id} has no line in image_class_labels.txt`);
    const className = file.slice(0, Math.max(0, file.indexOf('/'))) || String(label).padStart(3, '0');
    images.push({ id: `images/${file}`, className, part: label <= NUM_TRAIN_CLASSES ? 'train' : 'test' });
  }
  // Only this comparison reveals a list that was truncated at a line end.
  if (images.length !== classOf.size) {
    const found = `images.txt has ${images.length} images, image_class_labels.txt ${classOf.size}`;
    throw new FormatError(path, FORMAT, found);
  }
  return listedDataset({ path, folder, images });
}

async function* readTwoColumns(list: string, pattern: RegExp): AsyncGenerator<[string, string]> {
  for await (const { text, number } of textLines(list, FORMAT)) {
    const found = pattern.exec(text);
    if (found === null) {
      throw new FormatError(list, FORMAT, `line ${number}: expected an image id and a value, got '${text}'`);
    }
    yield [found[1] as string, found[2] as string];
  }
}
