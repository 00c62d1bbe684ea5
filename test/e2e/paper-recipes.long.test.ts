import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { paperNames } from '@circlet/recipe';
import { describe, expect, it } from 'vitest';
import { temporaryPlace } from './support/place.ts';
import { circlet } from './support/program.ts';

// Recipes of the paper's tables train as docs/train/paper.md says, on what coordinator:synthesize makes for them. Networks are narrow, inputs
// and batches small, so that three steps take seconds; packages/training/test/paper-recipes.test.ts builds all of them as they are.
// One of each network is trained by `test-long`, all with CIRCLET_TEST_ROWS=all.

interface Report {
  readonly recipe: string;
  readonly steps: number;
  readonly loss: number;
  readonly data: { readonly classes: number; readonly images: number };
  readonly scores: object | null;
}

/** `synthesize` makes this many classes beside those that are trained. */
const HELD_OUT_CLASSES = 4;

const PAIRS = ['data.sampler.P=4', 'data.sampler.K=2', 'batch.global=8'];

const SIZES: readonly (readonly [names: RegExp, settings: readonly string[]])[] = [
  [/table[123]-/, ['model.depth=10', 'model.inputShape=[32,32,3]', 'model.embeddingDimension=32', 'batch.global=8']],
  // As wide as its features, so that it keeps its BNNeck.
  [/table4-.*-r50/, [...PAIRS, 'model.inputShape=[64,32,3]', 'model.embeddingDimension=256']],
  [/table4-.*-mgn/, [...PAIRS, 'model.inputShape=[96,32,3]', 'model.embeddingDimension=32']],
  [/table4-.*-pcb/, ['batch.global=8', 'model.inputShape=[96,32,3]', 'model.embeddingDimension=48']],
  [/table5-/, [...PAIRS, 'model.inputShape=[32,32,3]', 'model.embeddingDimension=48']],
];

const ALWAYS = [
  'paper/table1-megaface-r34-circle',
  'paper/table4-market-r50-circle',
  'paper/table4-market-mgn-softmax-triplet',
  'paper/table4-msmt17-pcb-softmax',
  'paper/table5-cub-circle',
  'paper/table5-cars-abe',
  'paper/table5-cars-hdc',
  'paper/table5-cub-a-bier',
  'paper/table5-sop-lifted-structure',
];
const recipes = process.env['CIRCLET_TEST_ROWS'] === 'all' ? paperNames() : ALWAYS;

describe.concurrent('recipes of the paper’s tables', () => {
  it.each(recipes)('%s trains on the layout of its data set', async (recipe) => {
    using place = temporaryPlace();
    await using made = circlet(['synthesize', `--recipe=${recipe}`, '--out=data'], { cwd: place.path });
    const { stdout: told } = await made.ended;
    const [, classes = '', each = ''] = /(\d+) synthetic training classes\D+(\d+) images/.exec(told) ?? [];

    const args = [`--recipe=${recipe}`, '--data=data', '--steps=3', '--workers=1', '--precision=fp32'];
    const sizes = SIZES.find(([names]) => names.test(recipe))?.[1] ?? [];
    // The steps include the end of a frozen start.
    const frozen = /table4-.*-circle/.test(recipe) ? ['freezeBackbone.steps=1'] : [];
    // HDC's published values are for a pretrained network, so this one takes those of its miniature.
    const milder = recipe.endsWith('-hdc') ? ['losses.0.negativeWeight=1', 'optimizer.learningRate=0.001'] : [];
    const sets = ['model.width=0.125', 'model.initialWeights=null', ...sizes, ...frozen, ...milder].map(
      (setting) => `--set=${setting}`,
    );
    await using program = circlet(['launch', '--run-dir=run', ...args, ...sets], { cwd: place.path });
    const { code, stdout, stderr } = await program.ended;
    expect({ code, stderr }, stdout).toEqual({ code: 0, stderr: '' });
    expect(stdout).not.toMatch(/swapped|learns nothing|collapsed/);
    const ofFaces = /table[123]-/.test(recipe);
    const page = readFileSync(join(place.path, 'run/report/index.html'), 'utf8');
    const numWarnings = [stdout, page].map((text) => text.split('--set=model.initialWeights=').length - 1);
    // Table 5 freezes its batch norms, which then hardly learn.
    expect(numWarnings).toEqual(recipe.includes('table5') ? [1, 1] : [0, 0]);

    const report = JSON.parse(readFileSync(join(place.path, 'run/report.json'), 'utf8')) as Report;
    const data = { classes: Number(classes), images: Number(classes) * Number(each) };
    expect(report).toMatchObject({ recipe: recipe.replace('paper/', ''), steps: 3, data });
    expect(report.loss).toBeGreaterThan(0);
    // Of faces all classes are trained.
    if (ofFaces) expect(report.scores).toBeNull();
    else
      expect(place.events('run').find(({ what }) => what === 'unseen')).toMatchObject({
        step: 3,
        numClasses: HELD_OUT_CLASSES,
      });
  });
});
