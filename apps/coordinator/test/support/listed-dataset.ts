import type { ImageDataset } from '@circlet/data';

/** Returns a data set with this many images in each class, and no files behind them. */
export function listedDataset(sizes: readonly number[], classes = sizes.map((_, index) => `c${index}`)) {
  const items = sizes.flatMap((size, classIndex) => Array.from({ length: size }, () => ({ id: '', classIndex })));
  return {
    name: 'photos',
    classes,
    items,
    notes: [],
    caveats: [],
    fingerprint: '',
    locate: () => ({ kind: 'file', path: '' }),
  } as unknown as ImageDataset;
}
