import { describe, expect, it } from 'vitest';
import { applyOverrides, formatRecipe, parseRecipe } from '../src/index.ts';

const recipeWith = (batch: string, normalization: string, rest: string): string => `
name: aliases
model: { backbone: iresnet, inputShape: [32, 32, 3] }
losses: [{ kind: softmax }]
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1
batch: { global: 64, ${batch} }
data: { normalization: { ${normalization} } }
${rest}`;

describe('microBatchSize, ema and std', () => {
  const plain = parseRecipe(recipeWith('', '', ''));
  const expected = formatRecipe(
    parseRecipe(recipeWith('shardSize: 16', 'deviation: [58]', 'movingAverage: { decay: 0.99 }')),
  );

  it('are stored under the keys that they stand for', () => {
    expect(formatRecipe(parseRecipe(recipeWith('microBatchSize: 16', 'std: [58]', 'ema: { decay: 0.99 }')))).toBe(
      expected,
    );
  });

  it.each([
    { 'batch.microBatchSize': '16', 'data.normalization.std[0]': '58', 'ema.decay': '0.99' },
    { batch: '{ global: 64, microBatchSize: 16 }', 'data.normalization': { std: [58] }, ema: { decay: 0.99 } },
  ])('work as overrides: %j', (overrides) => {
    expect(formatRecipe(applyOverrides(plain, overrides))).toBe(expected);
  });

  it('may stand beside the key if the values are equal', () => {
    expect(parseRecipe(recipeWith('microBatchSize: 16, shardSize: 16', '', '')).batch.shardSize).toBe(16);
    expect(applyOverrides(plain, { 'batch.microBatchSize': '16', 'batch.shardSize': 16 }).batch.shardSize).toBe(16);
  });

  it('are rejected beside the key if the values differ', () => {
    expect(() => parseRecipe(recipeWith('microBatchSize: 16, shardSize: 8', '', ''))).toThrow(
      /batch\.microBatchSize is 16 and batch\.shardSize is 8/,
    );
    expect(() => applyOverrides(plain, { 'ema.decay': 0.9, 'movingAverage.decay': 0.99 })).toThrow(
      /ema\.decay is 0\.9 and movingAverage\.decay is 0\.99/,
    );
  });
});
