import { failure } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { evaluateRetrieval, rawPixelEmbeddings } from '../src/index.ts';

describe('rawPixelEmbeddings', () => {
  it('compares images after taking out their mean', async () => {
    // Mean image (100, 100, 100). What is left: (±50, 0, 0) and (0, ±50, 0), each once small and once large.
    const images = Uint8Array.from(
      [
        [150, 100, 100],
        [110, 100, 100],
        [50, 100, 100],
        [90, 100, 100],
        [100, 150, 100],
        [100, 110, 100],
        [100, 50, 100],
        [100, 90, 100],
      ].flat(),
    );
    const embeddings = rawPixelEmbeddings(images, 8);
    const scoresOf = (labels: number[]) => evaluateRetrieval({ embeddings, dimension: 3, labels });
    const scores = await scoresOf([0, 0, 1, 1, 2, 2, 3, 3]);
    expect([scores.recallAt1, scores.mapAtR]).toEqual([1, 1]);
    // Without the mean taken out, 110 and 90 grey would be each other's neighbours.
    expect((await scoresOf([0, 1, 1, 0, 2, 3, 3, 2])).recallAt1).toBe(0);
  });

  it('refuses a length that is not a multiple of the image count', () => {
    expect(() => rawPixelEmbeddings(new Uint8Array(7), 2)).toThrow(failure('CIRCLET_EVALUATION_INPUT', 7, 2));
    expect(() => rawPixelEmbeddings(new Uint8Array(0), 0)).toThrow(failure('CIRCLET_EVALUATION_INPUT', 0));
  });
});
