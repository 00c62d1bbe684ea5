import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CompareResult } from 'circlet';
import { expect, it } from 'vitest';
import { DEADLINE_MS } from './support/deadline.ts';
import { writeImageFolder } from './support/images.ts';
import { writeModel } from './support/model.ts';
import { temporaryPlace } from './support/place.ts';
import { circlet, start, workspace } from './support/program.ts';
import { lastJson, run } from './support/runs.ts';

it('follows the tutorial: trains on a folder, compares two images, serves the same answer, and recognises things', async () => {
  using place = temporaryPlace();
  const photos = writeImageFolder(join(place.path, 'photos'), { classes: 16, imagesPerClass: 4 });
  // A small random network stands in for the pretrained one, so that nothing is downloaded.
  await writeModel(join(place.path, 'start'), place.recipe({ steps: 1 }), 3);
  await run(place, ['train', 'photos', '--pretrained=start', '--steps=20', '--threads=1', '--skip-embeddings']);
  const report = JSON.parse(readFileSync(join(place.path, 'runs/latest/report.json'), 'utf8')) as {
    threshold: { value: number };
  };
  expect(report).toMatchObject({ complete: true, steps: 20 });

  const images = ['class-00', 'class-01'].map((name) => join(photos, name, readdirSync(join(photos, name))[0] ?? ''));
  const { similarity, threshold, same } = lastJson<CompareResult>(
    await run(place, ['compare', ...images, '--json', '--threads=1']),
  );
  expect([threshold, same]).toEqual([report.threshold.value, similarity >= report.threshold.value]);

  await using server = circlet(['api', '--index=photos', '--port=0', '--max-batch=1', '--threads=1'], {
    cwd: place.path,
  });
  const [origin] = await server.printed(/http:\/\/127\.0\.0\.1:\d+(?=\n)/);
  const post = async (route: string, files: readonly string[]): Promise<unknown> => {
    const body = JSON.stringify({ images: files.map((file) => readFileSync(file, 'base64')) });
    return (
      await fetch(`${origin}${route}`, { method: 'POST', body, signal: AbortSignal.timeout(DEADLINE_MS) })
    ).json();
  };
  const near = (value: number): number => expect.closeTo(value, 4) as number;
  expect(await post('/compare', images)).toMatchObject({ same, threshold, similarity: near(similarity) });
  expect(await post('/search?k=1', images.slice(1))).toMatchObject({
    results: [{ neighbours: [{ class: 'class-01', similarity: near(1) }] }],
  });
  server.child.kill('SIGTERM');
  expect((await server.ended).code).toBe(0);

  const [photo = ''] = images;
  await using example = start(process.execPath, [join(workspace, 'examples/recognise.mjs'), photo, 'none.jpg', photo], {
    cwd: place.path,
  });
  await example.printed(/unknown/);
  example.type('blue-mug\n');
  expect(await example.ended).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(`${photo}: blue-mug (similarity 1.00)`) as string,
    stderr: expect.stringContaining('none.jpg') as string,
  });
});
