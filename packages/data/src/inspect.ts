import { median } from '@circlet/common';
import type { ImageShape, Item } from './contract.ts';
import { copyGroups } from './copies/find-copies.ts';
import { throwIfStorageFault } from './core/disk-faults.ts';
import type { ImageDataset } from './core/image-dataset.ts';
import { evenIndices, pickEvenly } from './core/pick-evenly.ts';
import { decodePixels } from './image/decode.ts';
import { pictureSheet } from './image/picture-sheet.ts';
import { imageReader } from './image/read-image.ts';
import { cropRegion } from './transforms/crop-region.ts';

/** Returns the split of an item, or undefined for an item that is in none. */
export type SplitOf = (item: Item) => string | undefined;

/** The sizes of the classes in one split. */
export interface SplitSummary {
  readonly name: string;
  readonly images: number;
  readonly classes: number;
  readonly minClassSize: number;
  readonly medianClassSize: number;
  readonly maxClassSize: number;
  /** The number of images of each class, by class name. */
  readonly classSizes: Readonly<Record<string, number>>;
}

/** One of several images with the same contents. */
export interface DuplicateImage {
  readonly id: string;
  readonly split: string;
}

export interface ContactSheet {
  readonly jpeg: Buffer;
  /** These give the split and class of each row of the sheet, from the top. */
  readonly rows: readonly { readonly split: string; readonly className: string }[];
  /** The images of the sheet that could not be decoded. Their tiles are blank. */
  readonly corrupt: readonly { readonly id: string; readonly reason: string }[];
}

export type ImageSize = Pick<ImageShape, 'height' | 'width'>;

const SIZE_SAMPLES = 15;
const SHEET_ROWS = 24;
const SHEET_COLUMNS = 10;
const TILE = { height: 96, width: 96, channels: 3 } as const;

/** Counts the images and classes of each split. */
export function summarizeSplits(dataset: ImageDataset, splitOf: SplitOf): SplitSummary[] {
  return [...itemsBySplit(dataset, splitOf)].map(([name, byClass]) => {
    const classSizes = [...byClass].map(([index, { length }]) => [dataset.classes[index] as string, length] as const);
    const sizes = classSizes.map(([, size]) => size).sort((a, b) => a - b);
    return {
      name,
      images: sizes.reduce((sum, size) => sum + size, 0),
      classes: sizes.length,
      minClassSize: sizes[0] as number,
      medianClassSize: sizes[Math.floor((sizes.length - 1) / 2)] as number,
      maxClassSize: sizes.at(-1) as number,
      classSizes: Object.fromEntries(classSizes),
    };
  });
}

/** Finds the groups of copies that span several splits. */
export async function findDuplicatesAcrossSplits(dataset: ImageDataset, splitOf: SplitOf): Promise<DuplicateImage[][]> {
  const imagesOf = (index: number): DuplicateImage[] => {
    const item = dataset.items.at(index) as Item;
    const split = splitOf(item);
    return split === undefined ? [] : [{ id: item.id, split }];
  };
  return (await copyGroups(dataset))
    .map((group) => group.flatMap(imagesOf))
    .filter((group) => group.some(({ split }) => split !== group[0]?.split));
}

/** Draws a row of images for each of some classes of every split, cropped and aligned as training sees them. */
export async function contactSheet(dataset: ImageDataset, splitOf: SplitOf): Promise<ContactSheet> {
  const splits = itemsBySplit(dataset, splitOf);
  const rowsPerSplit = Math.floor(SHEET_ROWS / splits.size);
  const rows = [...splits].flatMap(([split, byClass]) =>
    pickEvenly([...byClass], rowsPerSplit).map(([classIndex, items]) => ({
      split,
      className: dataset.classes[classIndex] as string,
      items: pickEvenly(items, SHEET_COLUMNS),
    })),
  );
  const columns = Math.max(...rows.map(({ items }) => items.length));
  const tileBytes = TILE.height * TILE.width * TILE.channels;
  const tiles = new Uint8Array(rows.length * columns * tileBytes).fill(255);
  const corrupt: { id: string; reason: string }[] = [];
  using reader = imageReader({ isPreview: true, images: dataset });
  for (const [row, { items }] of rows.entries()) {
    for (const [column, index] of items.entries()) {
      try {
        tiles.set(await reader.read(dataset.locate(index), TILE), (row * columns + column) * tileBytes);
      } catch (error) {
        throwIfStorageFault(error);
        corrupt.push({ id: dataset.items.at(index)?.id ?? '', reason: (error as Error).message });
      }
    }
  }
  const pictures = Array.from({ length: rows.length * columns }, (_, index) => index);
  const { jpeg } = await pictureSheet(tiles, TILE, { pictures, columns, mostPixels: TILE.width });
  return { jpeg, rows: rows.map(({ split, className }) => ({ split, className })), corrupt };
}

/** Returns the median height and width of a few images spread over the data set, or null if none of them can be decoded. */
export async function typicalImageSize(dataset: ImageDataset): Promise<ImageSize | null> {
  const sizes: ImageSize[] = [];
  using reader = imageReader({ images: dataset });
  for (const index of evenIndices(dataset.items.length, SIZE_SAMPLES)) {
    const location = dataset.locate(index);
    try {
      const stored = await reader.stored(location);
      const pixels = stored.kind === 'pixels' ? stored.pixels : await decodePixels(stored.bytes, location.decoding);
      const isRegion = location.kind === 'file' && (location.landmarks ?? location.box) !== undefined;
      const { height, width } = isRegion ? cropRegion(pixels, location) : pixels;
      sizes.push({ height, width });
    } catch (error) {
      throwIfStorageFault(error);
      // Training reports a corrupt image when it reads it.
    }
  }
  const medianOf = (side: keyof ImageSize): number =>
    median(
      sizes.map((size) => size[side]),
      'upper',
    );
  return sizes.length === 0 ? null : { height: medianOf('height'), width: medianOf('width') };
}

const SPLIT_ORDER: readonly string[] = ['train', 'held-out', 'validation', 'test', 'query', 'gallery'];

/** Returns the item indices by split and class index. */
function itemsBySplit(dataset: ImageDataset, splitOf: SplitOf): Map<string, Map<number, number[]>> {
  const splits = new Map<string, Map<number, number[]>>();
  dataset.items.forEach((item, index) => {
    const split = splitOf(item);
    if (split === undefined) return;
    const byClass = splits.get(split) ?? new Map<number, number[]>();
    splits.set(split, byClass);
    append(byClass, item.classIndex, index);
  });
  return new Map([...splits].sort(([a], [b]) => SPLIT_ORDER.indexOf(a) - SPLIT_ORDER.indexOf(b)));
}

function append<Key>(groups: Map<Key, number[]>, key: Key, index: number): void {
  const group = groups.get(key);
  if (group === undefined) groups.set(key, [index]);
  else group.push(index);
}
