import { expect, it } from 'vitest';
import { LAYOUTS, type SyntheticKind } from '../src/formats/synthetic/layouts.ts';
import { writeSynthetic } from '../src/formats/synthetic/write-synthetic.ts';
import { imageReader } from '../src/image/read-image.ts';
import { openDataset } from '../src/index.ts';
import { tempFolder } from './support/files.ts';

it.each(Object.keys(LAYOUTS) as SyntheticKind[])(
  'synthetic data in the layout of %s is read as that format',
  async (kind) => {
    await using folder = await tempFolder();
    await writeSynthetic(folder.path, kind, { train: 3, unseen: 2, imagesPerClass: 2 });
    const dataset = await openDataset(folder.path);
    expect(dataset.fingerprint).toBe((await openDataset(folder.path, { kind })).fingerprint);

    const items = [...dataset.items];
    const trained = items.filter(({ part }) => part === undefined || part === 'train');
    const unseen = items.filter((item) => !trained.includes(item));
    const counts = [trained, unseen].map((part) => [part.length, new Set(part.map((item) => item.classIndex)).size]);
    // The face layout has no held-out classes.
    expect(counts).toEqual(
      kind === 'recordio'
        ? [
            [6, 3],
            [0, 0],
          ]
        : [
            [6, 3],
            [4, 2],
          ],
    );

    using reader = imageReader({});
    const sums = [0, 2].map(async (place) =>
      (await reader.read(dataset.locate(place), { height: 8, width: 8, channels: 3 })).join(),
    );
    expect(new Set(await Promise.all(sums)).size).toBe(2);
  },
);
