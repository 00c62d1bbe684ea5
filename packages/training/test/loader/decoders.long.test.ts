import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { applyOverrides, parseRecipe, presetText } from '@circlet/recipe';
import { expect, it, onTestFinished } from 'vitest';
import { openTrainingData } from '../../src/loader/training-data.ts';

it('gives the same batches with any number of decoder processes', async () => {
  const image = (seed: number): Buffer =>
    Buffer.concat([Buffer.from('P6 8 8 255\n'), Buffer.from(Array.from({ length: 192 }, (_, at) => at * seed))]);
  const folder = mkdtempSync(join(tmpdir(), 'circlet-decoders-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (let index = 0; index < 40; index++) {
    mkdirSync(join(folder, `class${index % 4}`), { recursive: true });
    writeFileSync(join(folder, `class${index % 4}/${index}.ppm`), image(index + 1));
  }
  const recipe = applyOverrides(parseRecipe(presetText('emoji-quickstart')), {
    'data.unseenEvery': 0,
    'data.unseenBy': 'class',
    'data.sampler': { P: 4, K: 2 },
    'batch.global': 8,
  });
  const batchesWith = async (decoders: number): Promise<unknown[]> => {
    await using data = await openTrainingData(recipe, folder, 2, undefined, decoders);
    data.deal({ first: 0, count: 2 });
    const batches = [];
    for (let position = 0; position < 12; position++) batches.push(await data.batches(position));
    return batches;
  };
  expect(await batchesWith(3)).toEqual(await batchesWith(1));
});
