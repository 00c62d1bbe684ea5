import { createHash } from 'node:crypto';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { openDataset, splitDataset } from '@circlet/data';
import { distinctImages } from '@circlet/data/copies';
import { recordTraining } from '@circlet/data/record';
import { applyOverrides, parseRecipe, presetText, type Recipe } from '@circlet/recipe';
import { datasetOptionsOf } from '@circlet/training/loader';
import { afterAll, describe, expect, it } from 'vitest';
import { measuredItems } from '../src/evaluate/measured-items.ts';
import { type DataSelection, openEvaluationData, selectImages } from '../src/evaluate/evaluation-data.ts';
import { arrangeFolds } from '../src/evaluate/path-pairs.ts';
import { protocolOf } from '../src/evaluate/protocols.ts';

const root = mkdtempSync(join(tmpdir(), 'circlet-own-data-'));
afterAll(() => rmSync(root, { recursive: true }));
for (const folder of ['train/a', 'train/b', 'val/a', 'val/b', 'test/c', 'test/d']) {
  const path = join(root, folder, '1.png');
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, folder);
}

/** Writes a run folder that has nothing but the record of its training. */
async function modelOf(recipe: Recipe) {
  const path = mkdtempSync(join(root, '.run-'));
  writeFileSync(join(path, 'run.json'), '{}');
  if (recipe.data.source === root) {
    const split = splitDataset(await openDataset(root, datasetOptionsOf(recipe.data)), recipe.data);
    writeFileSync(join(path, 'trained-on.json'), JSON.stringify(await recordTraining(split)));
  }
  return { path, recipe };
}

/** Returns the images that `evaluate` would embed for a model that was trained on `trainedOn`. */
async function evaluated(source: string, trainedOn: string, split?: string) {
  const recipe = applyOverrides(parseRecipe(presetText('emoji-quickstart')), { 'data.source': trainedOn });
  const selection: DataSelection = { kind: undefined, outsideLinks: false, pairs: undefined, split, labels: {} };
  const whole = await openEvaluationData(source, recipe, selection);
  const { dataset, statusOf } = await selectImages(whole, source, await modelOf(recipe), selection);
  const unset = { protocol: undefined, pairs: undefined, ks: undefined, reRanking: undefined, curve: undefined };
  const { items } = protocolOf({ ...unset, singleShot: false, share: undefined, data: source })(dataset);
  return { ids: [...items].map((index) => dataset.items.at(index)?.id), heldOut: (await statusOf(items)).heldOut };
}

describe('evaluate', () => {
  it('takes the test split unless val is asked for, and calls only untrained classes held out', async () => {
    const [test, val] = [
      ['test/c/1.png', 'test/d/1.png'],
      ['val/a/1.png', 'val/b/1.png'],
    ];
    expect(await evaluated(root, root)).toEqual({ ids: test, heldOut: true });
    expect(await evaluated(root, root, 'val')).toEqual({ ids: val, heldOut: false });
    expect(await evaluated(root, 'emoji')).toEqual({ ids: test, heldOut: null });
    expect(await evaluated(root, 'emoji', 'val')).toEqual({ ids: val, heldOut: null });
  });

  it("reads an old run's data with the newest reader if a layout is given, and finds what it trained there", async () => {
    const overrides = { 'data.source': root, 'data.readerVersion': 1 };
    const recipe = applyOverrides(parseRecipe(presetText('emoji-quickstart')), overrides);
    const plain: DataSelection = {
      kind: undefined,
      outsideLinks: false,
      pairs: undefined,
      split: undefined,
      labels: {},
    };
    expect((await openEvaluationData(root, recipe, plain)).classes).toContain('train/a');
    for (const layout of ['splits', 'auto']) {
      const selection = { ...plain, labels: { layout } };
      const dataset = await openEvaluationData(root, recipe, selection);
      expect(dataset.classes).toEqual(['a', 'b', 'c', 'd']);
      const { dataset: selected, statusOf } = await selectImages(dataset, root, await modelOf(recipe), selection);
      expect((await statusOf(measuredItems(selected))).heldOut).toBe(false);
    }
  });

  it.each([true, false])(
    'leaves out only the copy of a trained image whose data is gone (all recorded: %s)',
    async (hasAllImages) => {
      const base = mkdtempSync(join(root, '.gone-'));
      const [gone, kept] = [join(base, 'gone'), join(base, 'kept')];
      for (const name of ['ann', 'bob', 'cy', 'dee']) {
        mkdirSync(join(gone, name), { recursive: true });
        for (const shot of [1, 2, 3]) {
          const pixels = createHash('sha512').update(`${name}${shot}`).digest();
          writeFileSync(join(gone, name, `${shot}.pgm`), Buffer.concat([Buffer.from('P5 8 8 255\n'), pixels]));
        }
      }
      const recipe = applyOverrides(parseRecipe(presetText('emoji-quickstart')), { 'data.source': gone });
      const record = await recordTraining(splitDataset(await openDataset(gone), { unseenEvery: 2, unseenBy: 'class' }));
      const model = await modelOf(recipe);
      const runs = record.runs.map((run) => ({ ...run, hasAllImages }));
      writeFileSync(join(model.path, 'trained-on.json'), JSON.stringify({ ...record, runs }));
      for (const name of ['bob', 'dee']) cpSync(join(gone, name), join(kept, name), { recursive: true });
      cpSync(join(gone, 'ann/2.pgm'), join(kept, 'bob/stray.pgm'));
      rmSync(gone, { recursive: true });

      const { dataset, trainedImages } = await selectImages(await openDataset(kept), kept, model, { labels: {} });
      const { leftOut } = await distinctImages(dataset, { trained: await trainedImages() });
      expect([...leftOut].map((item) => dataset.items.at(item)?.id)).toEqual(['bob/stray.pgm']);
    },
  );

  it('refuses a split that is not there, and a single class', async () => {
    await expect(evaluated(join(root, 'train'), 'emoji', 'test')).rejects.toThrow('--split');
    mkdirSync(join(root, '.single/images'), { recursive: true });
    writeFileSync(join(root, '.single/images/1.png'), '');
    await expect(evaluated(join(root, '.single'), 'emoji')).rejects.toThrow('one class');
  });
});

describe('the folds of a list of pairs', () => {
  const list = (answers: string) =>
    Array.from(answers, (answer, line) => ({ line, paths: ['a', 'b'] as const, same: answer === '1' }));

  it('keep the order of a mixed list', () => {
    const pairs = list('1100'.repeat(10));
    expect(arrangeFolds(pairs)).toEqual({ pairs, numFolds: 10, isReordered: false });
  });

  it('are dealt from a sorted list, and are fewer for a short one', () => {
    const { pairs, numFolds } = arrangeFolds(list('1110000'));
    expect([numFolds, pairs.map(({ line }) => line)]).toEqual([3, [0, 3, 6, 1, 4, 2, 5]]);
    expect(() => arrangeFolds(list('1000'))).toThrow(expect.objectContaining({ code: 'CIRCLET_EVALUATION_PAIR_LIST' }));
  });
});
