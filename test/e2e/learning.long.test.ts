import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readCheckpointState } from '@circlet/checkpoint';
import { parseRecipe, parseStoredRecipe, type Recipe } from '@circlet/recipe';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { CLEAR_LEAD, RATE_OF_ZERO, recallAfter, writeHiddenPatterns, writeLearningRecipe } from './support/learning.ts';
import { temporaryPlace } from './support/place.ts';
import { circlet } from './support/program.ts';
import { run } from './support/runs.ts';

const place = temporaryPlace();
afterAll(() => place[Symbol.dispose]());
const data = `--data=${writeHiddenPatterns(join(place.path, 'patterns'))}`;
const shuffledData = `--data=${writeHiddenPatterns(join(place.path, 'shuffled'), true)}`;
const recipe = `--recipe=${writeLearningRecipe(place)}`;
const QUICK = ['--threads=1', '--skip-embeddings'];

const read = (path: string): string => readFileSync(join(place.path, path), 'utf8');
const reportIn = (folder: string) =>
  JSON.parse(read(`${folder}/report.json`)) as { loss: number } & Record<'scores' | 'pretrained', { mapAtR: number }>;

async function check(...flags: string[]): Promise<{ recipe: Recipe; stderr: string }> {
  await using program = circlet(['launch', '--check', ...flags], { cwd: place.path });
  const { code, stdout, stderr } = await program.ended;
  expect(code, stderr).toBe(0);
  return { recipe: parseRecipe(stdout), stderr };
}

it.each([
  ['a learning rate of 0', [data, RATE_OF_ZERO]],
  ['shuffled labels', [shuffledData]],
])('the quick test of learning would fail with %s', async (_, flags) => {
  const { model, pixels } = await recallAfter(place, [...flags, '--workers=2']);
  expect(model).toBeLessThan(pixels + CLEAR_LEAD / 2);
});

it.each([
  ['nn.relu()', false],
  ['nn.batchNorm(3)', true],
])("tells whether small micro-batches harm a plugin's backbone with %s", async (layer, isWarned) => {
  const plugin = `import { defineBackbone, nn } from 'circlet';
    export default defineBackbone({ name: 'own', build: () => nn.sequential(${layer}, nn.globalPool(), nn.linear(3, 8)) });`;
  const model = 'model: { backbone: own, inputShape: [16, 16, 3], embeddingDimension: 8 }';
  writeFileSync(join(place.path, 'own.mjs'), plugin);
  writeFileSync(join(place.path, 'own.yaml'), read('learning.yaml').replace(/^model: .*/m, model));
  const flags = ['--recipe=own.yaml', '--plugin=own.mjs', '--workers=1', '--set=batch.microBatchSize=4'];
  await using program = circlet(['launch', '--check', ...flags], { cwd: place.path });
  const { code, stderr } = await program.ended;
  expect([code, stderr.includes('Batch norm sees')], stderr).toEqual([0, isWarned]);
});

describe('a run that starts from another', () => {
  const NORMALIZATION = { mean: [102, 127.5, 153], deviation: [51, 76.5, 102], bgr: true };
  const from = [recipe, '--pretrained=first'];
  beforeAll(async () => {
    const flags = ['--mean=0.4,0.5,0.6', '--std=0.2,0.3,0.4', '--bgr'];
    await recallAfter(place, [data, '--workers=1', '--run-dir=first', ...flags]);
  });

  it.each(['first', 'first/model.safetensors', 'first/checkpoints/step-000060'])(
    'takes the normalization of %s',
    async (weights) => {
      const checked = await check(recipe, data, `--pretrained=${weights}`);
      expect(checked.recipe.data.normalization).toEqual(NORMALIZATION);
      expect(checked.stderr).not.toContain('contradicts');
    },
  );

  it.each(['first', 'first/checkpoints/step-000060'])('names the recipe that fits %s', async (weights) => {
    const command = ['launch', data, `--pretrained=${weights}`, ...QUICK, '--workers=1', '--steps=1'];
    await using refused = circlet([...command, recipe, '--embedding-dim=5'], { cwd: place.path });
    const { stderr } = await refused.ended;
    const [remedy = ''] = /--recipe=\S+first.recipe\.yaml/.exec(stderr) ?? [];
    expect(remedy, stderr).not.toBe('');
    await run(place, [...command, remedy]);
  });

  it("keeps the user's normalization, and warns of the difference", async () => {
    const checked = await check(...from, data, '--mean=0.5');
    expect(checked.recipe.data.normalization).toEqual({ ...NORMALIZATION, mean: [127.5] });
    expect(checked.stderr).toContain('data.normalization.mean is [127.5] instead of [102,127.5,153]');
  });

  it('says that wrong labels have made the model worse, also after a resume', async () => {
    await run(place, ['launch', ...from, ...QUICK, shuffledData, '--lr=1', '--steps=10', '--workers=1', '--run-dir=a']);
    const output = await run(place, ['launch', '--resume=a', ...QUICK, '--steps=40', '--workers=2', '--run-dir=b']);
    expect(reportIn('b').pretrained.mapAtR).toBeCloseTo(reportIn('first').scores.mapAtR, 3);
    expect(output).toMatch(/behind the model that it started from in Recall@1 .*using that model/);

    rmSync(join(place.path, 'first'), { recursive: true });
    const without = await run(place, ['launch', '--resume=b', ...QUICK, '--steps=41', '--workers=1', '--run-dir=c']);
    expect(without).toContain('The model that the run started from is not scored');
  });
});

describe('the order of a batch', () => {
  const plugin = (name: string, definition: string): string[] => {
    const source = `import { defineLoss, tf } from 'circlet';\nexport default defineLoss({ name: 'mine', ${definition} });`;
    writeFileSync(join(place.path, name), source);
    return [`--plugin=${name}`, '--set=losses=[{ kind: mine }]'];
  };

  it("spreads the classes in a new run, and gives a plugin's loss each class's images side by side", async () => {
    // The first term is 0 only if each four rows have one label. The second is 0 only if their embeddings are theirs.
    const flags = plugin(
      'pair.mjs',
      `build: () => ({ embeddings, labels }) => {
        const spread = (rows) => tf.sum(tf.square(tf.sub(rows, tf.mean(rows, 1, true))));
        const ofLabels = spread(tf.reshape(tf.cast(labels, 'float32'), [8, 4]));
        return tf.add(tf.add(ofLabels, spread(tf.reshape(embeddings, [8, 4, -1]))), 1);
      }`,
    );
    // The normalization hides red and blue, so all images of a class are alike.
    const alike = ['--set=data.normalization.deviation=[1e12, 127.5, 1e12]', '--set=model.batchNorm=frozen'];
    const more = ['--steps=2', '--workers=2', '--run-dir=plugin', RATE_OF_ZERO];
    await run(place, ['launch', recipe, data, ...QUICK, ...flags, ...alike, ...more]);
    expect(parseStoredRecipe(read('plugin/recipe.yaml')).batch.spreadClasses).toBe(true);
    expect(reportIn('plugin').loss).toBeCloseTo(1, 4);
  });

  it('is shuffled in a new run whose sampler draws in a pattern', async () => {
    const flags = ['--set=data.sampler.everyImage=true', '--steps=1', '--workers=1', '--run-dir=mixed'];
    await run(place, ['launch', recipe, data, ...QUICK, ...flags]);
    const { sampler } = await readCheckpointState(join(place.path, 'mixed/checkpoints/step-000001'));
    expect(sampler).toMatchObject({ plan: { shuffleBatch: true } });
  });

  it("keeps whole classes for a plugin's class-level loss", async () => {
    const flags = plugin('class.mjs', "level: 'class', build: () => ({ cosines }) => tf.mean(cosines)");
    expect((await check(recipe, data, ...flags)).recipe.batch.spreadClasses).toBeUndefined();
  });

  it('is kept by a resumed run that names none, as those of earlier releases', async () => {
    const flags = ['--set=batch.spreadClasses=false', '--steps=1', '--workers=1', '--run-dir=old'];
    await run(place, ['launch', recipe, data, ...QUICK, ...flags]);
    writeFileSync(join(place.path, 'old/recipe.yaml'), read('old/recipe.yaml').replace(/^ +spreadClasses: .*\n/m, ''));
    for (const more of [[], [recipe, data]]) {
      const checked = await check('--resume=old', ...more);
      expect(checked.recipe.batch.spreadClasses).toBeUndefined();
      expect(checked.stderr).not.toContain('spreadClasses');
    }
  });
});
