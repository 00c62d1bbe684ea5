import { BUILT_IN_BACKBONES } from '@circlet/backbone';
import { applyOverrides, paperNames, parseRecipe, presetText } from '@circlet/recipe';
import * as tf from '@tensorflow/tfjs-core';
import { describe, expect, it, vi } from 'vitest';
import { buildLosses } from '../src/objective/losses.ts';
import { assertLayersExist } from '../src/optimizer/parameter-groups.ts';
import { buildNetwork } from '../src/plan/build-network.ts';
import { buildModel, numValues } from '../src/plan/model.ts';
import './support/eager-engine.ts';
import { LOSSES, tinyRecipe } from './support/tiny-recipe.ts';

/**
 * Parameters of the networks of the paper's tables, from their layers' shapes: IResNet34 and 100 as arcface_torch has them, ResNet50
 * without its classifier with a BNNeck (2 × 2,048), a linear layer to 64 (with bias) or one to 256 (with a norm) in PCB, BN-Inception as
 * published, with its classifier 11,295,240, with a linear layer to 512 in the place of that; the ensembles as PyTorch counts them.
 */
const PARAMETERS: readonly (readonly [RegExp, number])[] = [
  [/-r34-/, 34_139_328],
  [/-r100-/, 65_156_160],
  [/-mgn-/, 68_807_744],
  [/-pcb-/, 23_508_032 + 2048 * 256 + 2 * 256],
  [/-r50-/, 23_508_032 + 2 * 2048 + /* the power of GeM */ 1],
  [/lifted-structure/, 23_508_032 + 2048 * 64 + 64],
  [/-abe$/, 16_478_656],
  [/-hdc$/, 10_553_248],
  [/-bier$/, 11_321_216],
  [/table5/, 11_295_240 - 1024 * 1000 - 1000 + 1024 * 512 + 512],
];

it('recipes pass no unknown option to a loss or a backbone', () => {
  using warn = vi.spyOn(console, 'warn');
  for (const loss of Object.values(LOSSES)) {
    buildLosses(
      tinyRecipe({ losses: [loss], 'data.sampler': { P: 8, K: 2 }, 'head.sharded': loss.kind === 'proxy-anchor' })
        .losses,
    );
  }
  const { model } = tinyRecipe();
  for (const { name: backbone } of BUILT_IN_BACKBONES) {
    buildNetwork({ ...model, backbone, width: 1, inputShape: [672, 224, 3], embeddingDimension: 384 });
  }
  expect(warn.mock.calls).toEqual([]);
});

describe('the recipes of the paper’s tables', () => {
  it.each(paperNames())('%s: its network has the parameters that it should, its loss the level', (name) => {
    const { model, losses } = parseRecipe(presetText(name));
    const [, expected] = PARAMETERS.find(([pattern]) => pattern.test(name)) ?? [];
    expect(numValues(buildNetwork(model).parameters)).toBe(expected);
    const { pairLevel, classLevel } = buildLosses(losses);
    const hasBoth = name.endsWith('softmax-triplet');
    expect([pairLevel.length, classLevel.length]).toEqual(hasBoth ? [1, 1] : name.includes('table5') ? [1, 0] : [0, 1]);
  });

  it('the frozen start of Table 4 fits an embedding of any size, and no layer is silently left out', () => {
    const check = (keys: Record<string, number | string[]>) => () => {
      const recipe = applyOverrides(parseRecipe(presetText('paper/table4-market-r50-circle')), keys);
      assertLayersExist(recipe, buildModel(buildNetwork(recipe.model), recipe, null));
    };
    expect(check({})).not.toThrow();
    expect(check({ 'model.embeddingDimension': 512 })).not.toThrow();
    expect(check({ 'freezeBackbone.except': ['fc'] })).toThrow("no layer 'fc'");
    expect(check({ 'freezeBackbone.except': ['bottleneck', 'layer5'] })).toThrow("no layer 'layer5'");
  });

  it('LiftedStruct measures distances between embeddings as long as they are, for which its margin was chosen', () => {
    const { losses } = parseRecipe(presetText('paper/table5-cub-lifted-structure'));
    const { loss } = buildLosses(losses).pairLevel[0]!;
    const ofLength = (length: number): number =>
      tf.tidy(() => {
        const directions_BD = tf.tensor2d([1, 0, 0, 1, -1, 0, 0, -1], [4, 2]);
        return loss(tf.mul(directions_BD, length), tf.tensor1d([0, 0, 1, 1], 'int32')).loss.dataSync()[0]!;
      });
    // Positives are √2 apart, of the four negatives of a pair two √2 and two 2.
    const expected = (length: number): number => {
      const [near, far] = [Math.SQRT2 * length, 2 * length];
      return (Math.log(2 * Math.exp(1 - near) + 2 * Math.exp(1 - far)) + near) ** 2 / 2;
    };
    for (const length of [1, 3]) expect(ofLength(length)).toBeCloseTo(expected(length), 4);
  });
});
