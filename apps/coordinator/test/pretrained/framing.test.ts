import { expect, it } from 'vitest';
import { chooseResolution } from '../../src/auto-recipe/choose-resolution.ts';
import { cropNote, describeFraming } from '../../src/pretrained/framing.ts';
import type { PretrainedSections } from '../../src/pretrained/pretrained-model.ts';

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

it('keeps the whole picture in a chosen recipe, although the pretrained model crops', () => {
  const pretrained = { model: { backbone: 'resnet18', inputShape: SQUARE }, data: { resize: CROP } };
  const { resize, crop, inputShape } = chooseResolution(
    pretrained as unknown as PretrainedSections,
    { height: 1080, width: 1920 },
    null,
    undefined,
  );
  expect(cropNote(resize, inputShape)).toBeNull();
  // A random crop can then be the whole picture.
  expect([crop.ratio[0] < 16 / 9, crop.ratio[1] > 16 / 9, crop.scale[1]]).toEqual([true, true, 1]);
});
