import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@circlet/testing/folders';
import { batchOf } from '@circlet/testing/images';
import { expect, it } from 'vitest';
import { imageLoader, type ImageShape, openDataset } from '../src/index.ts';
import { AUGMENT_OPTIONS, augmentImage, type AugmentOptions } from '../src/transforms/augment.ts';

const shape = { height: 12, width: 16, channels: 3 } as const;
const { images: pixels } = batchOf({ size: 1, numClasses: 1, pixels: 12 * 16 });

const OPTIONS = {
  colorJitter: { brightness: 0.15, contrast: 0.25, saturation: 0.35, hue: 0.1, probability: 0.8 },
  warp: { degrees: 20, scale: 0.3, fill: 77 },
  padCrop: { pixels: 2, fill: 99 },
  flip: 0.7,
  grey: 0.2,
  erase: { share: 0.45, minArea: 0.1, maxArea: 0.2, minAspect: 0.8, fill: [1, 2, 3] },
};

function augmented(options: AugmentOptions, as: ImageShape = shape): string {
  const images = Array.from({ length: 32 }, () => pixels.slice());
  images.forEach((image, index) => augmentImage(image, as, options, [7, 1, 2, 3, index]));
  return Buffer.concat(images).toString('base64');
}

// The resized crop is a part of decoding.
const { resizedCrop: _crop, ...known } = AUGMENT_OPTIONS;

it.each(Object.entries(known) as [keyof typeof OPTIONS, object | true][])(
  'every option of %s changes the pixels',
  (name, fields) => {
    expect(augmented({ [name]: OPTIONS[name] })).not.toBe(augmented({}));
    for (const field of Object.keys(fields)) {
      const own = OPTIONS[name] as Record<string, number | number[]>;
      const value = own[field]!;
      const halved = { ...own, [field]: typeof value === 'number' ? value / 2 : value.toReversed() };
      expect(augmented({ ...OPTIONS, [name]: halved }), field).not.toBe(augmented(OPTIONS));
    }
  },
);

it.each([
  { degrees: 20, scale: 0 },
  { degrees: 0, scale: 0.3 },
])('warps with only one of %o', (warp) => {
  expect(augmented({ warp })).not.toBe(augmented({}));
});

it.each(['colorJitter', 'warp', 'padCrop', 'flip', 'erase'] as const)(
  '%s changes images of one channel too',
  (name) => {
    const options = { ...OPTIONS, erase: { share: 0.5 } };
    expect(augmented({ [name]: options[name] }, { height: 24, width: 24, channels: 1 })).not.toBe(augmented({}));
  },
);

it('changes nothing with probabilities of 0', () => {
  const never = { colorJitter: { ...OPTIONS.colorJitter, probability: 0 }, flip: 0, grey: 0, erase: { share: 0 } };
  expect(augmented(never)).toBe(augmented({}));
});

it("has a decoder augment each image with all options, by the image's place in training", async () => {
  await using folder = await temporaryFolder();
  for (const name of ['a', 'b']) {
    mkdirSync(join(folder.path, name));
    writeFileSync(join(folder.path, name, '0.ppm'), Buffer.concat([Buffer.from('P6\n16 12\n255\n'), pixels]));
  }
  await using loader = imageLoader(await openDataset(folder.path), { shape, seed: 7, augment: OPTIONS });
  const { images } = await loader.load({ items: new Int32Array(32), augment: { epoch: 1, step: 2, shard: 3 } });
  expect(Buffer.from(images).toString('base64')).toBe(augmented(OPTIONS));
});
