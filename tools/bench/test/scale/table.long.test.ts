import { expect, it } from 'vitest';
import { countStep, predictStep } from '../../src/scale/table.ts';

it('a sharded head on 64 nodes of 8 takes under 100 hops, and sends what Partial FC must', async () => {
  const { hops, statisticsBytes, embeddingBytes, gradientBytes } = await countStep(512);
  const [batch, remote] = [512 * 64, 63 / 64];
  expect(hops).toBeLessThan(100);
  // Each label is gathered once. Five numbers for each image are all-reduced, and four for the step.
  expect(statisticsBytes / (4 * batch * (1 + 2 * 5) * remote)).toBeCloseTo(1, 2);
  expect(embeddingBytes).toBe(2 * remote * batch * 512 * 4);
  expect(gradientBytes).toBe(2 * remote * 2 * 65_156_160);
});

it('a predicted step lasts longer than its passes, and longer on more nodes', () => {
  expect(predictStep(8, 0.07)).toBeGreaterThan(0.07);
  expect(predictStep(64, 0.07)).toBeGreaterThan(predictStep(8, 0.07));
});
