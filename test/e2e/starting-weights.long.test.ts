import { copyFileSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { locateRuntime } from '@circlet/tensorflow';
import { expect, it } from 'vitest';
import { patternImage, writeImageFolder } from './support/images.ts';
import { writeModel } from './support/model.ts';
import { temporaryPlace } from './support/place.ts';
import { launch, succeeded } from './support/runs.ts';

it('embeds the test images with the same starting weights only once, unless an image has changed', async () => {
  using place = temporaryPlace();
  const at = (...names: string[]): string => join(place.path, ...names);
  writeImageFolder(at('many'), { classes: 50, imagesPerClass: 40 });
  const recipe = place.recipe({ steps: 1 });
  await writeModel(at('one'), recipe, 1);
  await writeModel(at('other'), recipe, 2);
  const env = { XDG_CACHE_HOME: at('cache'), CIRCLET_TENSORFLOW_DIR: locateRuntime().directory };
  const entries = () => readdirSync(at('cache/circlet/data')).filter((name) => name.startsWith('features-'));
  let numRuns = 0;
  const startingScores = async (weights: string, ...flags: string[]) => {
    const folder = `run-${++numRuns}`;
    const common = [`--recipe=${recipe}`, '--data=many', '--threads=1', '--skip-embeddings', `--run-dir=${folder}`];
    await using program = launch(place, [...common, `--pretrained=${weights}`, ...flags], env);
    await succeeded(program);
    return place.events(folder).find(({ what }) => what === 'pretrained')?.['scores'];
  };

  const ofOne = await startingScores('one', '--workers=1');
  const [entryOfOne] = entries();
  expect(statSync(at('cache/circlet/data', entryOfOne!)).mode & 0o077).toBe(0);
  const ofOther = await startingScores('other', '--workers=1');
  expect(ofOther).not.toEqual(ofOne);
  // Only a run that reads the cache can report the other weights' scores.
  const entryOfOther = entries().find((name) => name !== entryOfOne);
  copyFileSync(at('cache/circlet/data', entryOfOther!), at('cache/circlet/data', entryOfOne!));
  expect(await startingScores('one', '--workers=2', '--seed=5')).toEqual(ofOther);

  // One of these classes is held out, and each file keeps its name and its size.
  for (const name of ['class-00', 'class-01']) {
    writeFileSync(at('many', name, '0.pgm'), patternImage(99, 0, 16, 16));
  }
  expect(await startingScores('one', '--workers=1')).not.toEqual(ofOther);
  expect(entries()).toHaveLength(3);
});
