import { expect, it } from 'vitest';
import { kernelsOfModule } from '../src/bytes/hlo.ts';
import { measureStep } from './support/measure-step.ts';
import type { Overrides } from './support/trainers.ts';

/** Measures DINOv2 ViT-S/14 on 64 images in bf16, which `circlet train` uses by default. The peak is in GB. */
async function measureVit(overrides: Overrides): Promise<{ launches: number; peak: number }> {
  const { kernels, peakBytes } = await measureStep({
    overrides: {
      model: { backbone: 'vit', inputShape: [224, 224, 3] },
      optimizer: { kind: 'adamw', learningRate: 1e-4 },
      precision: 'bf16',
      'batch.global': 64,
      ...overrides,
    },
  });
  const result = { launches: kernels.length, peak: peakBytes / 1e9 };
  console.log(overrides, result);
  return result;
}

it('compiles a ViT by default, and so launches less than half the kernels, in less memory', async () => {
  const [unfused, fused] = [await measureVit({ xla: false }), await measureVit({})];
  expect(fused.launches).toBeLessThan(unfused.launches / 2);
  expect(fused.peak).toBeLessThan(0.85 * unfused.peak);
});

it('fuses the layers that activation checkpointing computes again, and frees their first results', async () => {
  const { launches, peak } = await measureVit({ 'model.recompute': [1, 2, 3, 4] });
  expect(launches).toBeLessThan(1_500);
  expect(peak).toBeGreaterThan(0.5);
  expect(peak).toBeLessThan(2);
});

it('counts each operand and result of an XLA kernel once, without views and workspaces', () => {
  const module = `%fused (p: bf16[2,8]) -> f32[8] {
  %p = bf16[2,8]{1,0} parameter(0)
  ROOT %r = f32[8]{0} reduce(%p, %zero), dimensions={0}, to_apply=%add
}

ENTRY %main (x: bf16[2,8], w: f32[8,8]) -> f32[8] {
  %x = bf16[2,8]{1,0} parameter(0)
  %w = f32[8,8]{1,0} parameter(1)
  %cast = bf16[8,8]{1,0} convert(%w)
  %conv = (bf16[2,8]{1,0}, u8[999]{0}) custom-call(%x, %cast), custom_call_target="__cudnn$convForward"
  %y = bf16[2,8]{1,0} get-tuple-element(%conv), index=0
  %mask = pred[2,8]{1,0} compare(%y, %y), direction=GT
  ROOT %sums = f32[8]{0} fusion(%y), kind=kInput, calls=%fused
}
`;
  expect(kernelsOfModule(module).map(({ kind, bytes }) => [kind, bytes])).toEqual([
    ['casts and copies', 256 + 128],
    ['products', 32 + 128 + 32],
    ['elementwise', 32 + 16],
    ['reductions', 32 + 32],
  ]);
});
