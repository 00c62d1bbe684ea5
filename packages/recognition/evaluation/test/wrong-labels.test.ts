import { expect, it } from 'vitest';
import { findWrongLabels } from '../src/index.ts';

it('ranks the images that lie in another class, judges each without itself, and spares a class of one', async () => {
  const degrees = [0, 10, 90, 60, 85, 95, 5];
  const labels = [4, 4, 4, 4, 7, 7, 9];
  const radians = degrees.map((angle) => (angle * Math.PI) / 180);
  const embeddings = Float32Array.from(radians.flatMap((angle) => [3 * Math.cos(angle), 3 * Math.sin(angle)]));
  const found = await findWrongLabels({ embeddings, dimension: 2, labels });
  expect(found[0]).toMatchObject({ row: 2, suggestedLabel: 7 });
  expect(found.map(({ row }) => row)).not.toContain(6);
  // The others of its class, at 0°, 10° and 60°, have their centroid at 22.7°.
  expect(found[0]?.ownSimilarity).toBeCloseTo(Math.cos(((90 - 22.7) * Math.PI) / 180), 2);
  expect(found[0]?.suggestedSimilarity).toBeCloseTo(1, 5);
  expect(await findWrongLabels({ embeddings, dimension: 2, labels: [4, 4, 7, 7, 7, 7, 4] })).toEqual([]);
});
