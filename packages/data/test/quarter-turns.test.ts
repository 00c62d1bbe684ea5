import sharp from 'sharp';
import { describe, expect, it } from 'vitest';
import { imageDataset } from '../src/core/image-dataset.ts';
import { withQuarterTurns } from '../src/core/quarter-turns.ts';
import { rotateQuarterTurns } from '../src/image/read-image.ts';

const items = [
  { id: 'alpha/1.png', classIndex: 0 },
  { id: 'alpha/2.png', classIndex: 0 },
  { id: 'beta/1.png', classIndex: 1 },
];
const upright = imageDataset({
  name: 'characters',
  classes: ['alpha', 'beta'],
  items,
  notes: [],
  fingerprint: 'f',
  locate: (index) => ({ kind: 'file', path: `/${items[index]?.id}` }),
});

describe('withQuarterTurns', () => {
  const turned = withQuarterTurns(upright);

  it('repeats every class and image four times, with a class for each rotation', () => {
    expect(turned.classes).toHaveLength(8);
    expect(turned.classes.slice(0, 4)).toEqual(['alpha', 'beta', 'alpha, turned by 90°', 'beta, turned by 90°']);
    expect(turned.items.map(({ classIndex }) => classIndex)).toEqual([0, 0, 1, 2, 2, 3, 4, 4, 5, 6, 6, 7]);
    expect(new Set(turned.items.map(({ id }) => id)).size).toBe(12);
    expect(turned.fingerprint).not.toBe(upright.fingerprint);
  });

  it('locates each image with its rotation', () => {
    expect(turned.locate(1)).toEqual({ kind: 'file', path: '/alpha/2.png' });
    expect(turned.locate(11)).toEqual({ kind: 'file', path: '/beta/1.png', quarterTurns: 3 });
  });
});

describe('rotateQuarterTurns', () => {
  it.each([1, 3] as const)('rotates %i channels as sharp does', async (channels) => {
    const shape = { height: 5, width: 5, channels };
    const values = Uint8Array.from({ length: 25 * channels }, (_, at) => 3 * at);
    for (const turns of [1, 2, 3] as const) {
      const expected = await sharp(values, { raw: shape })
        .rotate(90 * turns)
        .toColourspace(channels === 1 ? 'b-w' : 'srgb')
        .raw()
        .toBuffer();
      expect(Buffer.from(rotateQuarterTurns(values, shape, turns))).toEqual(expected);
    }
  });
});
