import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { presetText } from '@circlet/recipe';
import { temporaryFolder } from '@circlet/testing/folders';
import { usageError } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  effectiveRecipe,
  assertHasInitialWeights,
  readRecipe,
  writtenRecipe,
} from '../src/cluster/settings/effective-recipe.ts';
import { listenAddress, wholeNumber } from '../src/cluster/settings/parse-values.ts';
import { resumePoint } from '../src/cluster/settings/resume-point.ts';

const quickstart = readRecipe('emoji-quickstart');

describe('effectiveRecipe', () => {
  it('makes the path of the initial weights absolute, and reports missing ones', () => {
    const set = ['model.initialWeights=weights/none.pth'];
    const recipe = effectiveRecipe(quickstart, { set });
    expect(recipe.model.initialWeights).toBe(join(process.cwd(), 'weights/none.pth'));
    expect(() => assertHasInitialWeights(recipe)).toThrow(usageError('model.initialWeights', 'weights/none.pth'));
    expect(() => assertHasInitialWeights(quickstart)).not.toThrow();
  });

  it('resolves runs/latest in the path of the initial weights', () => {
    const folder = realpathSync(mkdtempSync(join(tmpdir(), 'circlet-latest-')));
    mkdirSync(join(folder, 'first'));
    writeFileSync(join(folder, 'first/model.safetensors'), '');
    symlinkSync('first', join(folder, 'latest'));
    const set = [`model.initialWeights=${join(folder, 'latest/model.safetensors')}`];
    const { initialWeights } = effectiveRecipe(quickstart, { set }).model;
    rmSync(folder, { recursive: true });
    expect(initialWeights).toBe(join(folder, 'first/model.safetensors'));
  });

  it('puts flags in the recipe', () => {
    const flags = {
      precision: 'fp32',
      epochs: '3',
      steps: '7',
      seed: '9',
      threads: '2',
      set: ['optimizer.learningRate=0.5'],
    };
    const recipe = effectiveRecipe(quickstart, flags);
    expect(recipe).toMatchObject({ precision: 'fp32', epochs: 3, maxSteps: 7, seed: 9, threads: 2 });
    expect(recipe.optimizer.learningRate).toBe(0.5);
  });

  it('refuses malformed settings, all in one message', () => {
    expect(() => effectiveRecipe(quickstart, { set: ['a', '=b'] })).toThrow(usageError('--set', "'a'", '=b'));
  });

  it('refuses missing data', () => {
    expect(() => effectiveRecipe(readRecipe('face-r34'), {})).toThrow(usageError('face-r34', '--data'));
    expect(effectiveRecipe(readRecipe('paper/table5-cub-circle'), { check: true }).data.source).toBeNull();
    expect(() => effectiveRecipe(quickstart, { data: 'nowhere/faces' })).toThrow(usageError('--data', 'nowhere/faces'));
  });
});

describe('wholeNumber', () => {
  it.each(['', 'x', '1.5', '0', '-1', '10'])('refuses %j where 1 to 9 is expected', (text) => {
    expect(() => wholeNumber('--n', text, 1, 9)).toThrow(usageError('--n', 1, 9, text));
  });
});

describe('listenAddress', () => {
  it.each(['tcp://127.0.0.1:*', 'tcp://*:7000', 'tcp://[::1]:65535', 'tcp://eth0:1'])('takes %s', (text) => {
    expect(listenAddress('--bind', text)).toBe(text);
  });

  it.each(['here', '', 'tcp://127.0.0.1', 'tcp://127.0.0.1:', 'tcp://127.0.0.1:0', 'tcp://h:99999', 'ipc:///tmp/x'])(
    'refuses %j',
    (text) => {
      expect(() => listenAddress('--bind', text)).toThrow(usageError('--bind', text));
    },
  );
});

describe('resumePoint', () => {
  let runs = '';
  beforeEach(() => {
    runs = realpathSync(mkdtempSync(join(tmpdir(), 'circlet-resume-')));
    mkdirSync(join(runs, 'one/checkpoints/step-000004'), { recursive: true });
    writeFileSync(join(runs, 'one/checkpoints/step-000004/state.json'), '{}');
    writeFileSync(join(runs, 'one/recipe.yaml'), '');
    writeFileSync(join(runs, 'one/run.json'), '{"workers": 3, "shards": 4}');
    mkdirSync(join(runs, 'two/checkpoints'), { recursive: true });
    writeFileSync(join(runs, 'two/recipe.yaml'), '');
  });
  afterEach(() => rmSync(runs, { recursive: true }));

  it('finds a run by its folder and by its name, with the number of workers it had', () => {
    const expected = {
      run: join(runs, 'one'),
      checkpoint: join(runs, 'one/checkpoints'),
      recipe: join(runs, 'one/recipe.yaml'),
      workers: 3,
      shards: 4,
    };
    expect(resumePoint(join(runs, 'one'), 'elsewhere')).toEqual(expected);
    expect(resumePoint('one', runs)).toEqual(expected);
  });

  it('finds one checkpoint', () => {
    const checkpoint = join(runs, 'one/checkpoints/step-000004');
    expect(resumePoint(checkpoint, runs)).toEqual({
      run: join(runs, 'one'),
      checkpoint,
      recipe: join(runs, 'one/recipe.yaml'),
      workers: 3,
      shards: 4,
    });
  });

  it('resolves links, because runs/latest will point to another run', () => {
    symlinkSync('one', join(runs, 'latest'));
    expect(resumePoint(join(runs, 'latest'), 'elsewhere')).toEqual(resumePoint('one', runs));
    const checkpoint = 'checkpoints/step-000004';
    expect(resumePoint(join(runs, 'latest', checkpoint), runs)).toEqual(
      resumePoint(join(runs, 'one', checkpoint), runs),
    );
  });

  it.each([
    ['link', (path: string) => symlinkSync('one', path)],
    ['file', (path: string) => writeFileSync(path, 'one\n')],
  ])('finds the latest checkpoint of the latest run, which a %s names', (_kind, create) => {
    create(join(runs, 'latest'));
    writeFileSync(join(runs, 'one/checkpoints/latest'), 'step-000004\n');
    expect(resumePoint('latest/checkpoints/latest', runs).checkpoint).toBe(join(runs, 'one/checkpoints/step-000004'));
  });

  it.each(['{"workers": 1e300, "shards": -1}', '{"workers": "3"}', 'null', '{'])(
    'ignores invalid counts in %s',
    (text) => {
      writeFileSync(join(runs, 'one/run.json'), text);
      expect(resumePoint('one', runs)).toMatchObject({ workers: null, shards: null });
    },
  );

  it('names an earlier run if the latest has no checkpoint', () => {
    symlinkSync('two', join(runs, 'latest'));
    expect(() => resumePoint(join(runs, 'latest'), runs)).toThrow(usageError(join(runs, 'one')));
  });

  it('refuses a run without a checkpoint', () => {
    expect(() => resumePoint('two', 'elsewhere')).toThrow(usageError('--resume', 'two', 'elsewhere', '--runs'));
    symlinkSync('one', join(runs, 'latest'));
    expect(() => resumePoint('two', runs)).toThrow(usageError('--resume', 'two', join(runs, 'latest')));
  });
});

describe('an EMA', () => {
  const set = ['ema.decay=0.99'];
  const withEma = `${presetText('emoji-quickstart')}movingAverage: { decay: 0.9 }\n`;

  it('warms up and averages the buffers if a flag adds it, unless a flag says otherwise', () => {
    expect(writtenRecipe('emoji-quickstart', { set }).movingAverage).toEqual({
      decay: 0.99,
      warmup: true,
      buffers: true,
    });
    const cold = writtenRecipe('emoji-quickstart', { set: [...set, 'ema.warmup=false'] });
    expect(cold.movingAverage).toEqual({ decay: 0.99, warmup: false, buffers: true });
  });

  it('keeps the rule of a recipe file or of a resumed run', async () => {
    await using folder = await temporaryFolder();
    const file = join(folder.path, 'recipe.yaml');
    writeFileSync(file, withEma);
    expect(writtenRecipe(file, { set }).movingAverage).toEqual({ decay: 0.99 });
    expect(writtenRecipe('emoji-quickstart', { set }, file).movingAverage).toEqual({ decay: 0.99 });
  });
});
