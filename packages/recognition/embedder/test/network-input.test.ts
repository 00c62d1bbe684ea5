import { expect, it } from 'vitest';
import { inputPixels, networkInput, normalizeInto } from '../src/network-input.ts';

const signature = { inputs: { images: { tensorShape: { dim: [-1, 2, 2, 1].map((size) => ({ size })) } } } };
const inputWith = (cropFraction: string) =>
  networkInput(signature, {
    'circlet.mean': '0',
    'circlet.deviation': '1',
    'circlet.kernel': 'pil-bilinear',
    'circlet.fit': 'cover',
    'circlet.cropFraction': cropFraction,
  });

it("crops the centre as the export's metadata says", () => {
  const image = { height: 4, width: 4, channels: 1, values: Uint8Array.from({ length: 16 }, (_, at) => at) } as const;
  expect([...inputPixels(image, inputWith('0.5')).values]).toEqual([5, 6, 9, 10]);
});

it.each(['0', '1.5', 'half'])('refuses the crop fraction %s', (text) => {
  expect(() => inputWith(text)).toThrow(text);
});

it('normalizes the RGB pixels, and then reverses them for a network that takes BGR', () => {
  const metadata = { 'circlet.kernel': 'linear', 'circlet.fit': 'fill', 'circlet.bgr': 'true' };
  const dim = [-1, 1, 2, 3].map((size) => ({ size }));
  const input = networkInput(
    { inputs: { images: { tensorShape: { dim } } } },
    { ...metadata, 'circlet.mean': '1,2,3', 'circlet.deviation': '1,1,2' },
  );
  const batch = new Float32Array(7);
  normalizeInto(batch, 1, { height: 1, width: 2, channels: 3, values: Uint8Array.of(11, 22, 33, 41, 52, 63) }, input);
  expect([...batch]).toEqual([0, 15, 20, 10, 30, 50, 40]);
});
