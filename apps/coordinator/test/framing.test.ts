import { expect, it } from 'vitest';
import { describeFraming } from '../src/cluster/settings/framing.ts';

const CROP = { kernel: 'pil-bicubic', fit: 'cover', cropFraction: 0.875 } as const;
const SQUARE = [224, 224, 3] as const;

it.each([
  // torchvision's Resize(256) makes a 16:9 photo 455 pixels wide, of which CenterCrop(224) keeps 49%.
  [CROP, undefined, ['49%', '88%']],
  [CROP, { height: 400, width: 300 }, ['88%', '66%']],
  [{ ...CROP, fit: 'fill' }, undefined, ['88%', '88%']],
  [{ kernel: 'linear', fit: 'cover' }, { height: 100, width: 200 }, ['50%', '100%']],
] as const)('says how much of the width and height %j keeps of %j', (resize, size, shares) => {
  expect(describeFraming(resize, SQUARE, size).match(/\d+%/g)).toEqual(shares);
});
