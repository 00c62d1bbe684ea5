import sharp from 'sharp';
import { expect, it } from 'vitest';
import { type ImageDataset, imageLoader, type LoaderOptions, openDataset, prepareDataset } from '../../src/index.ts';
import { tempFolder } from '../support/files.ts';

const shape = { height: 8, width: 8, channels: 3 } as const;
const items = Int32Array.of(0, 1);

/** Returns an evaluation batch and the training batches of steps 0, 1 and 0 again. */
async function batches(dataset: ImageDataset, options: Partial<LoaderOptions>): Promise<Uint8Array[]> {
  await using loader = imageLoader(dataset, { shape, seed: 1, resize: { cropFraction: 0.5 }, ...options });
  const positions = [null, ...[0, 1, 0].map((step) => ({ epoch: 0, step, shard: 0 }))];
  const loaded = await Promise.all(positions.map((augment) => loader.load({ items, augment })));
  return loaded.map(({ images }) => images);
}

it('crops the centre for evaluation and the whole image for training, from files and from prepared pixels', async () => {
  await using folder = await tempFolder();
  // Red is the column and green the row.
  const values = Uint8Array.from(
    { length: 16 * 16 * 3 },
    (_, at) => [Math.floor(at / 3) % 16, Math.floor(at / 48), 0][at % 3] as number,
  );
  const file = await sharp(values, { raw: { height: 16, width: 16, channels: 3 } })
    .png()
    .toBuffer();
  for (const path of ['a/0.png', 'b/0.png']) await folder.write(`set/${path}`, file);
  await using files = await openDataset(`${folder.path}/set`);
  await prepareDataset(files, { folder: `${folder.path}/prepared`, pixels: { height: 16, width: 16, channels: 3 } });
  await using prepared = await openDataset(`${folder.path}/prepared`);

  const augment = { resizedCrop: { scale: [0.8, 1], ratio: [1, 1] } } as const;
  const expected = await batches(files, { augment });
  const [evaluation, first, second, again] = expected as [Uint8Array, Uint8Array, Uint8Array, Uint8Array];
  expect([Math.min(...evaluation.filter((_, at) => at % 3 === 0)), Math.max(...evaluation)]).toEqual([4, 11]);
  expect(Math.max(...first)).toBeGreaterThan(11);
  expect(second).not.toEqual(first);
  expect(again).toEqual(first);
  expect(await batches(files, { augment, seed: 2 })).not.toEqual(expected);
  expect(await batches(prepared, { augment })).toEqual(expected);

  const jittered = await batches(files, { augment: { ...augment, colorJitter: { brightness: 0.9 } } });
  expect(jittered[0]).toEqual(evaluation);
  expect(jittered[1]).not.toEqual(first);
});
