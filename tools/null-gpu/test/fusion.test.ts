import { expect, it } from 'vitest';
import { measureStep } from './support/measure-step.ts';
import type { Overrides } from './support/trainers.ts';

/** Measures DINOv2 ViT-S/14 on 64 images in bf16, which `circlet train` uses by default. The results are in GB. */
async function measureVit(overrides: Overrides): Promise<{ written: number; peak: number }> {
  const { kernels, writtenBytes, peakBytes } = await measureStep({
    overrides: {
      model: { backbone: 'vit', inputShape: [224, 224, 3] },
      optimizer: { kind: 'adamw', learningRate: 1e-4 },
      precision: 'bf16',
      'batch.global': 64,
      ...overrides,
    },
  });
  const result = { written: writtenBytes / 1e9, peak: peakBytes / 1e9 };
  console.log(overrides, result, `${kernels.length} launches`);
  return result;
}

it("fuses a ViT's GELU, LayerNorm and softmax by default, and so writes a third of the bytes in less memory", async () => {
  const [unfused, fused] = [await measureVit({ xla: false }), await measureVit({})];
  expect(unfused.written).toBeGreaterThan(40);
  expect(fused.written).toBeGreaterThan(10);
  expect(fused.written).toBeLessThan(15);
  expect(fused.peak).toBeLessThan(0.85 * unfused.peak);
});

it('fuses the layers that activation checkpointing computes again, and frees their first results', async () => {
  const { written, peak } = await measureVit({ 'model.recompute': [1, 2, 3, 4] });
  expect(written).toBeLessThan(22);
  expect(peak).toBeGreaterThan(0.5);
  expect(peak).toBeLessThan(2);
});
