import { basename, dirname } from 'node:path';
import type { Part } from '../../contract.ts';
import { dataFolder, type LinkOptions } from '../../core/data-folder.ts';
import type { ImageDataset } from '../../core/image-dataset.ts';
import { readWholeFile } from '../../core/whole-file.ts';
import { FormatError } from '../../errors.ts';
import { MAX_SPLITS_BYTES } from '../../limits.ts';
import { listedDataset, type ListedImage } from '../listed.ts';

const FORMAT = 'a file of splits of CUHK03';

type Row = readonly [path: string, person: number, camera: number];

/**
 * Opens CUHK03 from a splits file that torchreid or fast-reid wrote: `splits_classic_labeled.json` with the 20 classic
 * splits (1,260 training and 100 test persons; Li et al., CVPR 2014), `splits_new_labeled.json` with the newer one, or
 * their `detected` variants. It uses the first split, as those programs do. In a classic split, every test image is
 * both query and gallery.
 * Source: JDAI-CV/fast-reid fastreid/data/datasets/cuhk03.py.
 *
 * @throws FormatError, DataMissingError, DataUnreadableError, OutsideLinkError
 */
export function openCuhk03Splits(path: string, options: LinkOptions): ImageDataset {
  const splits = parse(path);
  const split = Array.isArray(splits) ? (splits[0] as unknown) : undefined;
  const rowsOf = (part: string): readonly Row[] => {
    const rows = typeof split === 'object' && split !== null ? (split as Record<string, unknown>)[part] : undefined;
    if (Array.isArray(rows) && rows.length > 0 && rows.every(isRow)) return rows;
    throw new FormatError(path, FORMAT, `${part} of its first split is not a list of [path, person, camera]`);
  };
  const [train, query, gallery] = [rowsOf('train'), rowsOf('query'), rowsOf('gallery')];
  const isClassic = query.length === gallery.length && query.every(([image], index) => image === gallery[index]?.[0]);
  const imagesOf = (rows: readonly Row[], part: Part): ListedImage[] =>
    rows.map(([image, person, camera]) => ({
      id: localPathOf(path, image),
      className: `${part === 'train' ? 'train' : 'test'}/${String(person).padStart(4, '0')}`,
      source: String(camera + 1),
      part,
    }));
  const evaluated = isClassic
    ? imagesOf(query, 'test')
    : [...imagesOf(query, 'query'), ...imagesOf(gallery, 'gallery')];
  return listedDataset({
    path,
    name: `CUHK03 ${basename(path, '.json').replace('splits_', '').replace('_', ' ')}`,
    folder: dataFolder(dirname(path), options),
    images: [...imagesOf(train, 'train'), ...evaluated],
  });
}

function parse(path: string): unknown {
  const text = readWholeFile(path, FORMAT, MAX_SPLITS_BYTES).toString();
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new FormatError(path, FORMAT, (cause as Error).message, { cause });
  }
}

function isRow(row: unknown): row is Row {
  if (!Array.isArray(row) || row.length !== 3) return false;
  const [path, ...numbers] = row as unknown[];
  return typeof path === 'string' && numbers.every((number) => Number.isInteger(number) && (number as number) >= 0);
}

/** The file has paths from the machine that wrote it, so only the last folder and the file name are used. */
function localPathOf(path: string, image: string): string {
  const found = /(?:^|[/\\])(images_(?:labeled|detected))[/\\]([^/\\]+)$/.exec(image);
  if (found !== null) return `${found[1]}/${found[2]}`;
  throw new FormatError(path, FORMAT, `expected images in images_labeled or images_detected, got '${image}'`);
}
