import { type ImageDataset, imageLoader, pictureSheet } from '@circlet/data';

/** The side of a thumbnail, which gives JPEGs of about 4 kB. */
export const THUMBNAIL_PIXELS = 128;

/** This many images are decoded at a time. */
const BATCH = 64;

/** Returns square thumbnails of some images as data URLs, without those that cannot be decoded. */
export async function thumbnails(dataset: ImageDataset, items: Iterable<number>): Promise<ReadonlyMap<number, string>> {
  const wanted = Int32Array.from(new Set(items));
  const shape = { height: THUMBNAIL_PIXELS, width: THUMBNAIL_PIXELS, channels: 3 } as const;
  const pictures = new Map<number, string>();
  const maxBroken = wanted.length;
  await using loader = imageLoader(dataset, {
    shape,
    seed: 0,
    resize: { fit: 'cover', isPreview: true },
    prefetch: 0,
    maxBroken,
  });
  for (let begin = 0; begin < wanted.length; begin += BATCH) {
    const part = wanted.subarray(begin, begin + BATCH);
    const batch = await loader.load({ items: part, augment: null });
    for (const [position, item] of part.entries()) {
      // The loader replaces a corrupt image with another one, which must not be shown in its place.
      if (batch.items[position] !== item) continue;
      const options = { pictures: [position], columns: 1, mostPixels: THUMBNAIL_PIXELS };
      const { jpeg } = await pictureSheet(batch.images, shape, options);
      pictures.set(item, `data:image/jpeg;base64,${jpeg.toString('base64')}`);
    }
  }
  return pictures;
}
