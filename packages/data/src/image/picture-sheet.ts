import type { ImageShape } from '../contract.ts';
import { type Known, warnOfUnknown } from '../known-options.ts';
import { loadSharp } from './sharp.ts';

export interface PictureSheetOptions {
  /** These are the batch indices of the images to show, row by row. An index may repeat. */
  readonly pictures: readonly number[];
  readonly columns: number;
  /** This is the maximum side of a tile. Larger images are scaled down. */
  readonly mostPixels: number;
}

export interface PictureSheet {
  readonly jpeg: Buffer;
  /** This is the side of a tile, in pixels. */
  readonly tile: number;
}

/**
 * Tiles images of a batch into one JPEG, like torchvision's `make_grid`. Each is centred in a white square.
 * @param images The shape is [B, height, width, channels].
 */
export async function pictureSheet(
  images: Uint8Array,
  { height, width, channels }: ImageShape,
  options: PictureSheetOptions,
): Promise<PictureSheet> {
  const { pictures, columns, mostPixels } = options;
  warnOfUnknown('pictureSheet', options, {
    pictures: true,
    columns: true,
    mostPixels: true,
  } satisfies Known<PictureSheetOptions>);
  const side = Math.max(height, width);
  const rows = Math.ceil(pictures.length / columns);
  const stride = columns * side * channels;
  const pixels = new Uint8Array(rows * side * stride).fill(255);
  pictures.forEach((picture, index) => {
    const left = (index % columns) * side + ((side - width) >> 1);
    const top = Math.floor(index / columns) * side + ((side - height) >> 1);
    for (let y = 0; y < height; y++) {
      const from = (picture * height + y) * width * channels;
      pixels.set(images.subarray(from, from + width * channels), (top + y) * stride + left * channels);
    }
  });
  const tile = Math.min(side, mostPixels);
  const raw = { width: columns * side, height: rows * side, channels };
  const picture = loadSharp()(pixels, { raw });
  const sized = tile === side ? picture : picture.resize(columns * tile, rows * tile, { fit: 'fill' });
  return { jpeg: await sized.jpeg({ quality: 82 }).toBuffer(), tile };
}
