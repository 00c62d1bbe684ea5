import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { writeImageFolder } from './support/images.ts';
import { temporaryPlace } from './support/place.ts';
import { circlet } from './support/program.ts';

const PLUGIN = `import { defineTransform } from 'circlet';
export default defineTransform({ name: 'same', apply: ({ data }) => data });`;

it('a nested sweep scores the same images at every seed, and its report marks a fork that does not', async () => {
  using place = temporaryPlace();
  const textOf = (path: string) => readFileSync(join(place.path, path), 'utf8');
  const ran = async (...args: string[]): Promise<string> => {
    await using program = circlet(args, { cwd: place.path });
    expect((await program.ended).code, program.output).toBe(0);
    return program.output;
  };
  const train = (run: string, ...flags: string[]) =>
    ran('launch', '--workers=1', '--skip-embeddings', '--plugin=plugin.mjs', `--run-dir=sweep/${run}`, ...flags);
  writeFileSync(join(place.path, 'plugin.mjs'), PLUGIN);
  const data = writeImageFolder(join(place.path, 'photos'), { classes: 40, imagesPerClass: 6 });
  await train('a/1', `--recipe=${place.recipe({ data, steps: 2 })}`, '--set=validation.maxImages.test=40');
  const saved = '--recipe=sweep/a/1/recipe.yaml';
  expect(await train('a/2', saved, '--seed=22')).not.toContain('plugins have changed');
  await train('b/1', '--resume=sweep/a/1/checkpoints/latest', '--steps=3', '--set=validation.sampleSeed=22');
  const [first, second, fork] = ['a/1', 'a/2', 'b/1'].map(
    (run) => (JSON.parse(textOf(`sweep/${run}/report.json`)) as { rawPixels: object }).rawPixels,
  );
  expect(second).toEqual(first);
  expect(fork).not.toEqual(first);

  await ran('report', 'sweep', '--skip-embeddings', '--out=page');
  const rows = textOf('page/index.html').matchAll(/"row">(\w\/\d)<.*?<td>set (\d)<\/td><td>(.*?)</g);
  const [a1, a2, b1] = [...rows].map((row) => row.slice(1)).sort();
  expect([a2, b1]).toEqual([
    ['a/2', a1![1], '–'],
    ['b/1', String(3 - Number(a1![1])), 'a/1'],
  ]);

  // The fork's model might also have been its parent's last checkpoint.
  writeFileSync(
    join(place.path, 'sweep/b/1/report.json'),
    textOf('sweep/b/1/report.json').replace('"modelStep": 3', '"modelStep": 2'),
  );
  await ran('report', 'sweep', '--skip-embeddings', '--out=page');
  expect(textOf('page/index.html')).toContain('a/1, whose weights');

  await ran('embed', '--model=sweep/a/1/checkpoints/latest', '--images=photos/class-01', '--output=rows.jsonl');
  appendFileSync(join(place.path, 'plugin.mjs'), '\nconst changed = true;');
  expect(await ran('launch', saved, '--check')).toContain('plugins have changed');
});
