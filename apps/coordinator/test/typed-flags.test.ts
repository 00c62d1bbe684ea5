import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import type { Recipe } from '@circlet/recipe';
import { failure, usageError } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { resolveOptions } from '../src/resolve-options.ts';
import { parseOptions, parserOf } from '../src/cli/command.ts';
import { loadCommand } from '../src/cli/commands.ts';
import { overriddenRecipe, writtenRecipe } from '../src/cluster/settings/effective-recipe.ts';
import type { RecipeFlags } from '../src/cluster/settings/recipe-overrides.ts';

const launch = await loadCommand('launch');

function recipeOf(...args: string[]): Recipe {
  const flags = parseOptions<RecipeFlags>(parserOf('launch', launch), launch, args);
  return overriddenRecipe(writtenRecipe('emoji-quickstart', flags), flags, 'fp32');
}

describe('a path', () => {
  it.each(['photos #2', 'shoot: june', '[2024] trip', '007', '{a}', '*', 'true', "Bob's", 'a,b', '~draft', 'a/~/b'])(
    '%s is taken literally',
    (path) => {
      expect(recipeOf(`--data=${path}`).data.source).toBe(resolve(path));
      expect(recipeOf(`--set=data.source=${path}`).data.source).toBe(path);
      expect(recipeOf(`--set=model.initialWeights=${path}`).model.initialWeights).toBe(path);
    },
  );

  it('may still be null, or in quotes', () => {
    expect(recipeOf('--set=data.source=null').data.source).toBeNull();
    expect(recipeOf('--set=data.source="a: b"').data.source).toBe('a: b');
  });

  it('may begin with ~ in a flag and in a recipe', async () => {
    const { data, model } = recipeOf('--data=~/a', '--set=model.initialWeights=~/b', '--set=data.imageRoot=~');
    expect([data.source, model.initialWeights, data.imageRoot]).toEqual(
      ['a', 'b', ''].map((name) => join(homedir(), name)),
    );
    const evaluate = parserOf('evaluate', await loadCommand('evaluate'));
    expect(evaluate.parse(['--model', '~/m', '--merge=~/a,~/b'], { from: 'user' }).opts()).toMatchObject({
      model: join(homedir(), 'm'),
      merge: `${join(homedir(), 'a')},${join(homedir(), 'b')}`,
    });
  });
});

describe('the usual flags', () => {
  it.each([
    ['--lr 1e-3', { optimizer: { learningRate: 0.001 } }],
    ['--learning_rate=0.2 --wd=.01', { optimizer: { learningRate: 0.2, weightDecay: 0.01 } }],
    ['--batch-size 64', { batch: { global: 64 }, data: { sampler: { P: 16, K: 4 } } }],
    ['--batchSize=64 --set=data.sampler.K=8', { batch: { global: 64 }, data: { sampler: { P: 8, K: 8 } } }],
    ['--bs=30 --set=data.sampler=shuffled', { batch: { global: 30 } }],
    ['--opt AdamW --max_epochs 9', { optimizer: { kind: 'adamw' }, epochs: 9 }],
    ['--img-size 48x24 --embedding-size 32', { model: { inputShape: [48, 24, 3], embeddingDimension: 32 } }],
    ['--weight-decay=0 --seed=0', { optimizer: { weightDecay: 0 }, seed: 0 }],
    ['--lr=0.003 --set=optimizer.learningRate=0.5', { optimizer: { learningRate: 0.5 } }],
    ['--mean=0.2,0.4,0.6 --std=1', { data: { normalization: { mean: [51, 102, 153], deviation: [255] } } }],
    ['--bgr --decoders=5', { data: { normalization: { bgr: true }, decoders: 5 } }],
    ['--steps=9 --precision=bf16 --threads=3', { maxSteps: 9, precision: 'bf16', threads: 3 }],
    ['--validate-every=11', { validation: { everySteps: 11, everyEpochs: 0 } }],
    ['--weights w.pth', { model: { initialWeights: resolve('w.pth') } }],
    ['--set=losses[0].gamma=32', { losses: [{ gamma: 32 }] }],
    ['--validate-every=5 --set=validation.earlyStop.patience=3', { validation: { earlyStop: { patience: 3 } } }],
  ])('%s', (line, expected) => {
    expect(recipeOf(...line.split(' '))).toMatchObject(expected);
  });

  it('do not drop a key that was set for another kind', () => {
    expect(() => recipeOf('--set=optimizer.momentum=0.5', '--set=optimizer.kind=adam')).toThrow(
      failure('CIRCLET_RECIPE_INVALID', 'optimizer.momentum'),
    );
  });
});

describe('advice works when it is followed', () => {
  function messageOf(...args: string[]): string {
    try {
      return `accepted: ${recipeOf(...args).name}`;
    } catch (error) {
      return (error as Error).message;
    }
  }

  it.each([
    ['optimiser.learningRate', 'optimizer.learningRate'],
    ['optimizer.lr', 'optimizer.learningRate'],
    ['learning_rate', 'optimizer.learningRate'],
    ['train.weight_decay', 'optimizer.weightDecay'],
    ['data.augmentations.flip', 'data.augmentation.flip'],
    ['loss.margin', 'losses.0.margin'],
  ])('%s suggests %s', (typed, meant) => {
    expect(messageOf(`--set=${typed}=0.1`)).toContain(`did you mean ${meant}?`);
    expect(messageOf(`--set=${meant}=0.1`)).toMatch(/^accepted/);
  });

  it.each([
    [['--batch-size=30']],
    [['--batch-size=4', '--set=losses.0.kind=class-circle']],
    [['--epochs=1', '--set=schedule.warmupSteps=0', '--set=schedule.warmupEpochs=2']],
  ])('%s', (args) => {
    const [advice = ''] = /(?<=(such as|;) )--\S+=\S+/.exec(messageOf(...args)) ?? [];
    expect(messageOf(...args)).not.toMatch(/^accepted/);
    expect(messageOf(...args, advice)).toMatch(/^accepted/);
  });
});

describe('the options of a program', () => {
  it('get the same types and defaults as flags', async () => {
    const typed = { model: 'm', threads: 2, ks: [1, 5], flip: true, plugin: ['a.mjs', 'b.mjs'] };
    const flags = ['--model=m', '--threads=2', '--ks=1,5', '--flip', '--plugin=a.mjs', '--plugin=b.mjs'];
    const expected = { ...typed, workers: 1, device: 'auto', precision: 'fp32' };
    expect(await resolveOptions('evaluate', typed)).toEqual(expected);
    expect(await resolveOptions('evaluate', {}, flags)).toEqual(expected);
  });

  it('yield to further flags, and may have the names of other trainers', async () => {
    const options = await resolveOptions('launch', { learningRate: 0.1, workers: 2, set: ['a=1'] }, [
      '--workers=3',
      '--set=b=2',
    ]);
    expect(options).toMatchObject({ lr: 0.1, workers: 3, set: ['a=1', 'b=2'], minDwell: 10 });
  });

  it.each([
    ['launch', { epoch: 3 }, usageError('epoch', '--epochs')],
    ['launch', { workers: 0 }, usageError('--workers', 0)],
    ['launch', { workers: null }, usageError('--workers', 'null')],
    ['launch', { data: true }, usageError('data')],
    ['launch', { quiet: 'yes' }, usageError('quiet', 'yes')],
    ['launch', { tokenMinutes: 0 }, usageError('--token-minutes', 0)],
    ['launch', { tokenMinutes: 'forever' }, usageError('--token-minutes', 'forever')],
    ['embed', {}, usageError('--images')],
    ['evaluate', { model: 'm', threads: 1.5 }, failure('CIRCLET_WORKER_USAGE', '--threads')],
    ['evaluate', { model: 'm', ks: [] }, failure('CIRCLET_WORKER_USAGE', '--ks')],
    ['embed', { model: 'm', images: 'i', output: 's3://b/o.npy' }, usageError('--output')],
  ])('%s refuses %j', async (command, given, expected) => {
    await expect(resolveOptions(command, given)).rejects.toEqual(expected);
  });
});
