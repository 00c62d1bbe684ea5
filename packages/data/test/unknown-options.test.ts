import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, expect, it, vi } from 'vitest';
import * as data from '../src/index.ts';

const root = mkdtempSync(join(tmpdir(), 'circlet-options-'));
const photos = join(root, 'photos');
for (let image = 0; image < 8; image++) {
  mkdirSync(join(photos, `p${image % 4}`), { recursive: true });
  const pixels = Buffer.concat([Buffer.from('P6\n2 2\n255\n'), Buffer.alloc(12, image)]);
  writeFileSync(join(photos, `p${image % 4}`, `${image}.ppm`), pixels);
}
const dataset = await data.openDataset(photos);
afterAll(() => rmSync(root, { recursive: true }));
afterEach(() => vi.restoreAllMocks());

async function warningsOf(call: () => unknown): Promise<string[]> {
  const { calls } = vi.spyOn(console, 'warn').mockImplementation(() => undefined).mock;
  await ((await call()) as Partial<AsyncDisposable> | null)?.[Symbol.asyncDispose]?.();
  return calls.flat() as string[];
}

const shape = { height: 8, width: 8, channels: 3 } as const;
const loader = (options: object) => () => data.imageLoader(dataset, { shape, seed: 1, ...options });
const pk = { seed: 1, classesPerBatch: 2, imagesPerClass: 2, shardSize: 2 };
const shuffled = { seed: 1, globalBatch: 4, shardSize: 2 };

it.each<[string, () => unknown]>([
  ['"augment.cropPadding".*"padCrop"', loader({ augment: { cropPadding: 3 } })],
  ['"augment.rotation".*"warp"', loader({ augment: { rotation: 20 } })],
  ['"augment.colorJitter.brigthness".*"brightness"', loader({ augment: { colorJitter: { brigthness: 1 } } })],
  ['augment.colorJitter: 0.4 is ignored', loader({ augment: { colorJitter: 0.4 } })],
  ['augment: true is ignored', loader({ augment: true })],
  ['"augmentation".*"augment"', loader({ augmentation: { flip: 0.5 } })],
  ['resize.fit .*"contain".*fill or cover', loader({ resize: { fit: 'contain' } })],
  ['"resize.kernal".*"kernel"', () => data.bytesDecoder({ shape, processes: 1, resize: { kernal: 'cubic' } as never })],
  ['openDataset.*"classlevel".*"classLevel"', () => data.openDataset(photos, { classlevel: 1 } as never)],
  ['openFolder.*"columns" is ignored', () => data.openFolder(photos, { columns: 'a' } as never)],
  ['"everyimage".*"everyImage"', () => data.pkSampler(dataset, { ...pk, everyimage: true } as never)],
  ['"microBatchSize".*"shardSize"', () => data.shuffledSampler(dataset, { ...shuffled, microBatchSize: 1 } as never)],
  [
    '"weight".*"weights"',
    () => data.createSampler(dataset, { kind: 'class-balanced', ...shuffled, weight: [] } as never),
  ],
  ['"evry".*"every"', () => data.splitClasses(dataset, { kind: 'every-nth', every: 2, by: 'class', evry: 3 } as never)],
  ['"shardSize" is ignored', () => data.prepareDataset(dataset, { folder: join(root, 'out'), shardSize: 1 } as never)],
  [
    '"classSide".*"classSides"',
    () => data.splitDataset(dataset, { unseenEvery: 2, unseenBy: 'class', classSide: {} } as never),
  ],
  ['"item".*"items"', () => data.imageDigests(dataset, { item: [0] } as never)],
  [
    '"rows" is ignored',
    () => data.pictureSheet(new Uint8Array(192), shape, { pictures: [0], columns: 1, mostPixels: 8, rows: 1 } as never),
  ],
  [
    '"seed" is ignored',
    () => data.writeSynthetic(join(root, 'made'), 'cub', { train: 1, unseen: 1, imagesPerClass: 1, seed: 1 } as never),
  ],
  [
    '"augment.rank" is ignored',
    async () => {
      await using images = loader({})();
      const request = { items: Int32Array.of(0), augment: { epoch: 0, step: 0, shard: 0, rank: 1 } };
      await Promise.all([images.load(request), images.load(request)]);
    },
  ],
])('one warning says %s', async (pattern, call) => {
  expect(await warningsOf(call)).toEqual([expect.stringMatching(pattern)]);
});

it('known options draw no warning', async () => {
  const augment = { padCrop: { pixels: 1, fill: 9 }, erase: { share: 1, fill: [1, 2, 3] }, colorJitter: undefined };
  expect(await warningsOf(loader({ augment, resize: { fit: 'cover', valueRange: [0, 9] } }))).toEqual([]);
  expect(await warningsOf(() => data.createSampler(dataset, { kind: 'pk', ...pk }))).toEqual([]);
  // openDataset passes its options on to the reader of the format, which knows only some of them.
  const openZip = () => data.openDataset(join(root, 'none.zip'), { kind: 'zip', outsideLinks: true }).catch(() => null);
  expect(await warningsOf(openZip)).toEqual([]);
});
