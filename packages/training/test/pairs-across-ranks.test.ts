import { describe, expect, it } from 'vitest';
import { lossAndGradient } from './support/four-points.ts';

/**
 * Case F of the golden numbers: four points on the unit circle at 0°, 20°, 40° and 60°, labels 0, 0, 1, 1, γ 256, m 0.25. Two
 * ranks hold two points each, so that each sees one class only: without the other's embeddings the loss would be 0.
 * The gradients were computed in float64 with PyTorch, independently of this project.
 */
const LOSS = 157.07139460714234;
const GRADIENT = [
  0, 28.213633939207, -36.755645269536, 100.985305415535, 69.078017264015, -82.323975243675, 24.433723724428,
  -14.106816969603,
];
const POINTS = Float32Array.from(
  [0, 20, 40, 60].flatMap((degrees) => {
    const angle = (degrees * Math.PI) / 180;
    return [Math.cos(angle), Math.sin(angle)];
  }),
);

const BATCH = { points: POINTS, recipe: { losses: [{ kind: 'pair-circle', gamma: 256, margin: 0.25 }] } };

describe('pair-level losses use pairs across ranks (case F)', () => {
  it.each([
    ['one rank, one micro-batch', 1, 1, 'direct'],
    ['two ranks, one micro-batch each: an all-gather inside the graph', 2, 2, 'direct'],
    ['one rank, two micro-batches: gradient caching', 2, 1, 'cached'],
    ['three ranks, four micro-batches', 4, 3, 'cached'],
  ])('%s', async (_name, numMicroBatches, numRanks, pairLevel) => {
    for (const [rank, result] of (await lossAndGradient(BATCH, numMicroBatches, numRanks)).entries()) {
      expect(result.pairLevel).toBe(pairLevel);
      expect(result.validAnchors, `rank ${rank}`).toBeCloseTo(4, 5);
      // float32 at γ = 256: similarities have 6e-8, logits 256 · 6e-8, gradients 256 times their error.
      expect(Math.abs(result.loss - LOSS), `rank ${rank}`).toBeLessThan(1e-3);
      GRADIENT.forEach((value, i) =>
        expect(Math.abs((result.gradient[i] ?? NaN) - value), `rank ${rank}, value ${i}`).toBeLessThan(5e-3),
      );
    }
  });
});
