import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { failure, naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import {
  applyOverrides,
  formatRecipe,
  paperNames,
  parseRecipe,
  presetNames,
  presetText,
  recipeJsonSchema,
  microBatchCount,
} from '../src/index.ts';

const quickStart = () => parseRecipe(presetText('emoji-quickstart'));

function problemsOf(text: string): readonly string[] {
  try {
    parseRecipe(text);
  } catch (error) {
    return (error as { problems: string[] }).problems;
  }
  return [];
}

describe('presets', () => {
  it.each([...presetNames])('%s is valid, and so is its effective form, which says the same', (name) => {
    const recipe = parseRecipe(presetText(name));
    expect(recipe.name).toBe(name);
    expect(parseRecipe(formatRecipe(recipe))).toEqual(recipe);
  });

  it('have the losses of the paper', () => {
    expect(quickStart().losses[0]).toMatchObject({ kind: 'pair-circle', gamma: 80, margin: 0.4 });
    expect(parseRecipe(presetText('face-r100')).losses[0]).toMatchObject({
      kind: 'class-circle',
      gamma: 256,
      margin: 0.25,
    });
    expect(parseRecipe(presetText('reid-r50')).losses[0]).toMatchObject({
      kind: 'class-circle',
      gamma: 128,
      margin: 0.25,
    });
  });

  it('are listed when an unknown one is named', () => {
    // The message lists every preset, and the nearest one a second time as a suggestion.
    expect(() => presetText('emoji-quikstart')).toThrow(
      failure('CIRCLET_RECIPE_NOT_FOUND', /emoji-quickstart.*emoji-quickstart/),
    );
    expect(() => presetText('paper/table1-megaface-r100-circel')).toThrow(
      failure(
        'CIRCLET_RECIPE_NOT_FOUND',
        /paper\/table1-megaface-r100-circle(?!-).*paper\/table1-megaface-r100-circle(?!-)/,
      ),
    );
    for (const name of paperNames()) expect(() => presetText('paper')).toThrow(name);
    expect(() => presetText('face')).not.toThrow(paperNames()[0]);
  });
});

describe('a deterministic recipe', () => {
  const sharded = { deterministic: true, 'batch.shardSize': 16, threads: 1 };
  const problemsWith = (more: Readonly<Record<string, boolean | string | number>>): readonly string[] => {
    try {
      applyOverrides(parseRecipe(presetText('face-r100')), { ...sharded, ...more });
    } catch (error) {
      return (error as { problems: string[] }).problems;
    }
    return [];
  };

  it('needs a fixed micro-batch size and thread count, and reports both at once', () => {
    expect(problemsOf(`${presetText('emoji-quickstart')}\ndeterministic: true\n`)).toEqual([
      naming('batch.microBatchSize', 'deterministic', 'null'),
      naming('threads', 'deterministic', 'null'),
    ]);
    expect(problemsWith({})).toEqual([]);
  });

  it.each([
    ['model.batchNorm', 'synchronised'],
    ['head.sharded', true],
    ['collective.wire', 'bf16'],
    ['collective.algorithm', 'ring'],
  ])('refuses %s: %s, whose bits depend on the workers', (key, value) => {
    expect(problemsWith({ [key]: value })).toEqual([naming(key, 'deterministic', String(value))]);
  });
});

describe('an invalid recipe', () => {
  const valid = presetText('emoji-quickstart');

  it('names every problem in one message, with path, expectation and value', () => {
    const text = valid.replace('epochs: 15', 'epochs: -1').replace('precision: auto', 'precision: fp8\nsed: 3');
    expect(problemsOf(text)).toEqual([
      naming('epochs', -1),
      naming('precision', 'fp8', /fp32.*fp32/),
      naming('sed', 'seed'),
    ]);
  });

  it.each([
    ['gamma: 80', 'gama: 80', naming('losses[0].gamma')],
    ['kind: pair-circle', 'kind: circle', naming('losses[0].kind', 'circle', 'triplet', 'arcface')],
    ['P: 32, K: 4', 'P: 16, K: 4', naming('batch.global', 128, 16, 4, 64)],
    ['P: 32, K: 4', 'P: 128, K: 1', naming('data.sampler.K', 2, 'pair-circle')],
    ['global: 128', 'global: 128\n  shardSize: 48', naming('batch.microBatchSize', 48, 128)],
    ['kind: pair-circle, gamma: 80, margin: 0.4', 'kind: n-pair', naming('data.sampler', 'n-pair', 2, 4)],
    [
      'kind: pair-circle, gamma: 80, margin: 0.4',
      'kind: subcenter-arcface, centers: 0',
      naming('losses[0].centers', 0),
    ],
    ['margin: 0.4', 'margin: 0.4, memory: { size: 0 }', naming('losses[0].memory.size', 0)],
    [
      'margin: 0.4 }',
      'margin: 0.4, memory: { size: 64 } }\n  - { kind: contrastive, memory: { size: 32 } }',
      naming('memory', 64, 32),
    ],
    [
      'margin: 0.4 }',
      'margin: 0.4, memory: { size: 64 } }\n  - { kind: softmax }\nhead: { sharded: true, sampleRate: 0.5 }',
      naming('head.sampleRate', 'memory', 0.5),
    ],
    ['kind: pair-circle, gamma: 80, margin: 0.4', 'kind: n-pair, memory: { size: 9 }', naming('losses[0].memory')],
    ['warmupEpochs: 1', 'warmupEpochs: 30', naming('schedule.warmupEpochs', 15, 30)],
    ['depth: 10', 'depth: 19', naming('model.depth', 19)],
    ['depth: 10', 'depth: 10\n  lastStride: 2', naming('model.lastStride', 'resnet50', 2, 'iresnet')],
    ['depth: 10', 'depth: 10\n  diversityWeight: 1', naming('model.diversityWeight', 'bier', 1, 'iresnet')],
    ['depth: 10', 'depth: 10\n  stemPool: ceil', naming('model.stemPool', 'resnet50', 'ceil', 'iresnet')],
    ['depth: 10', 'depth: 10\n  pooling: gem', naming('model.pooling', 'iresnet', 'gem')],
    ['unseenEvery: 2', 'unseenEvery: 2\n  maxBroken: -1', naming('data.maxBroken', -1)],
    ['epochs: 15', 'epochs: 15\nfreezeBackbone: { steps: 5 }', naming('freezeBackbone.steps', 5)],
  ])('%s → %s', (from, to, expected) => {
    expect(problemsOf(valid.replace(from, to))).toContainEqual(expected);
  });

  it('is rejected if it is not YAML or not a mapping', () => {
    expect(problemsOf('a: [')[0]).toEqual(naming('YAML'));
    expect(problemsOf('- 1')).toHaveLength(1);
  });
});

describe('overrides', () => {
  it('replace values by path, typed as YAML scalars, and are checked with the rest', () => {
    const recipe = applyOverrides(quickStart(), {
      precision: 'fp32',
      epochs: '2',
      'losses.0.gamma': 32,
      'model.width': 1,
    });
    expect([recipe.precision, recipe.epochs, recipe.model.width]).toEqual(['fp32', 2, 1]);
    expect(recipe.losses[0]).toMatchObject({ gamma: 32 });
    expect(() => applyOverrides(quickStart(), { epochs: 'many' })).toThrow(
      failure('CIRCLET_RECIPE_INVALID', 'epochs', 'many'),
    );
    expect(() => applyOverrides(quickStart(), { 'no.such.place': 1 })).toThrow(
      failure('CIRCLET_RECIPE_INVALID', 'no.such.place'),
    );
  });
});

describe('precision: auto', () => {
  it('resolves to the precision that the caller passes, and to fp32 by default', () => {
    const text = presetText('emoji-quickstart');
    expect(parseRecipe(text, 'bf16').precision).toBe('bf16');
    expect(parseRecipe(text).precision).toBe('fp32');
    expect(applyOverrides(parseRecipe(text), { precision: 'auto' }, 'bf16').precision).toBe('bf16');
    expect(applyOverrides(parseRecipe(text, 'bf16'), { epochs: 2 }, 'fp32').precision).toBe('bf16');
  });
});

describe('micro-batches', () => {
  const batch = (global: number, shardSize: number | null) => ({ batch: { global, shardSize } });

  it.each([
    [128, null, 1, 1],
    [128, null, 2, 2],
    [128, null, 3, 4],
    [80, null, 3, 4],
    [7, null, 2, 7],
    [128, 32, 3, 4],
    [128, 32, 1, 4],
  ])('%i samples, shard size %s, %i workers: %i shards', (global, shardSize, workers, expected) => {
    expect(microBatchCount(batch(global, shardSize), workers)).toBe(expected);
  });

  it('must be equal, and enough for the workers', () => {
    expect(() => microBatchCount(batch(128, 48), 2)).toThrow(
      failure('CIRCLET_RECIPE_BATCH', 'batch.microBatchSize', 48, 128),
    );
    expect(() => microBatchCount(batch(2, null), 3)).toThrow(failure('CIRCLET_RECIPE_BATCH', 'batch.global', 3, 2));
  });
});

describe('recipe.schema.json', () => {
  it('is up to date with the schema', () => {
    const committed: unknown = JSON.parse(readFileSync(join(import.meta.dirname, '../recipe.schema.json'), 'utf8'));
    expect(committed).toEqual(JSON.parse(JSON.stringify(recipeJsonSchema())));
  });
});
