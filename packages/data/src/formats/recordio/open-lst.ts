import { basename, dirname } from 'node:path';
import { dataFolder, type LinkOptions } from '../../core/data-folder.ts';
import type { ImageDataset } from '../../core/image-dataset.ts';
import { classOfFloat } from '../../core/labels.ts';
import { retryScan } from '../../core/retry-read.ts';
import { textLines } from '../../core/text-lines.ts';
import { FormatError } from '../../errors.ts';
import { ImageList } from '../listed.ts';

/**
 * Opens a list in the format of MXNet's im2rec: `key TAB label [TAB label …] TAB path`. The first label is the class,
 * paths are relative to the list's folder, and spaces around tabs are ignored.
 *
 * @throws FormatError, DataMissingError, NoImagesError, OutsideLinkError
 */
export async function openLst(path: string, options: LinkOptions): Promise<ImageDataset> {
  const list = new ImageList({ path, name: basename(path), folder: dataFolder(dirname(path), options) });
  for await (const { text, number } of textLines(path, 'an im2rec list')) {
    const fields = text.split('\t').map((field) => field.trim());
    const [key = '', label = ''] = fields;
    const classNumber = classOfFloat(label === '' ? Number.NaN : Number(label));
    if (fields.length < 3 || !/^\d+$/.test(key) || classNumber === null) {
      throw new FormatError(path, 'an im2rec list', `line ${number}: expected 'key TAB label TAB path', got '${text}'`);
    }
    const image = { id: fields.at(-1) as string, className: String(classNumber) };
    list.add(image, await retryScan(path, () => list.find(image)));
  }
  return list.finish();
}
