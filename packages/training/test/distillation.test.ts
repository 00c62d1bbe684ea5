import { describe, expect, it } from 'vitest';
import { lossAndGradient } from './support/four-points.ts';

const points = Float32Array.of(1, 0, 1.5, 0.5, 0.5, 1, -1, 2);

// PyTorch computed these in float64: 100 · F.cosine_embedding_loss, and 100 · 0.2² · F.kl_div over the other samples' cosines / 0.2.
describe.each([
  {
    name: 'cosine, for equal dimensions',
    teacher: Float32Array.of(0, 2, 1, 1, 3, -1, -1, 1),
    loss: 50.3867039,
    gradient: [0, -25, 2.236068, -6.7082039, -19.7989899, 9.8994949, 3.1622777, 1.5811388],
  },
  {
    name: 'similarity, for other dimensions',
    teacher: Float32Array.of(1, 0, 0, 0, 2, 1, 1, 1, -1, 2, 0, 1),
    loss: 13.1692701,
    gradient: [0, -8.3172843, 0.7654393, -2.2963179, -5.5191119, 2.759556, -2.0982363, -1.0491182],
  },
])('$name', ({ teacher, loss, gradient }) => {
  const recipe = { losses: [], teacher: { model: 'teacher', dimension: teacher.length / 4 } };
  const near = (value: number) => expect.closeTo(value, 3) as number;

  it.each([
    [1, 1],
    [2, 2],
    [4, 3],
  ])('agrees with PyTorch in %i micro-batches on %i ranks', async (numMicroBatches, numRanks) => {
    for (const result of await lossAndGradient({ points, recipe, teacher }, numMicroBatches, numRanks)) {
      expect(result).toMatchObject({ loss: near(loss), gradient: gradient.map(near), validAnchors: near(4) });
    }
  });

  it('rejects a batch without the teacher’s embeddings', async () => {
    await expect(lossAndGradient({ points, recipe }, 1, 1)).rejects.toThrow(/teacher/);
  });
});
