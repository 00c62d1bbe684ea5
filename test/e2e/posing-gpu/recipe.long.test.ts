import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryPlace } from '../support/place.ts';
import { doctor } from './doctor.ts';

/** Every second block starts switched off, the backbone starts frozen, and the warm-up hides the first updates from the loss. */
const RECIPE = `
name: guarded
model: { backbone: iresnet, depth: 18, width: 0.0625, inputShape: [16, 16, 1], embeddingDimension: 32, dropout: 0.4, zeroInitResidual: true }
losses: [{ kind: class-circle, gamma: 64, margin: 0.25 }]
data: { source: images, unseenEvery: 0 }
batch: { global: 32 }
optimizer: { kind: adamw, learningRate: 0.001 }
schedule: { kind: constant, warmupSteps: 200 }
freezeBackbone: { steps: 2 }
precision: auto
epochs: 4
`;

it('rejects only the variant that negates a gradient, although the variants take different micro-batches', async () => {
  using place = temporaryPlace();
  writeFileSync(join(place.path, 'guarded.yaml'), RECIPE);
  const negated = {
    code: /local\d*\[gradientName\((name\d*)\)\] = (gradient\d*)/,
    replacement: '$& && plan.recipe.timestampedAllocator && $1 === "layer3.1.conv1.weight" ? $2.neg() : $2',
  };
  // With XLA, the whole batch does not fit.
  const tooLarge = {
    code: /(estimates\.push\()(estimateMemory)/,
    replacement: '$1recipe.xla !== false && plan.numMicroBatches === 1 ? 2 ** 40 : $2',
  };
  const {
    variants = [],
    fastest,
    lacksFp32Reference,
  } = await doctor(place, {
    faults: [negated, tooLarge],
    trial: 'matrix products without TF32',
    flags: ['--recipe=guarded.yaml', '--set=precision=bf16'],
  });
  expect(lacksFp32Reference).toBe(false);
  expect(variants.map(({ flags, problem }) => [flags[0], problem])).toEqual([
    [undefined, null],
    ['--set=timestampedAllocator=true', expect.stringMatching(/gradients.*layer3\.1\.conv1\.weight/)],
    ['--set=xla=false', null],
    ['--precision=fp32', null],
  ]);
  expect(fastest?.problem).toBeNull();
  const [asItIs, wrong] = variants.map(({ parts }) => parts.find(({ part }) => part === 'update'));
  expect(asItIs?.error).toBeGreaterThan(0.005);
  expect(wrong?.passed).toBe(false);
}, 1_800_000);
