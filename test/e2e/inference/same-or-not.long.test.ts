import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readModelThreshold, readSafetensors } from '@circlet/checkpoint';
import type { Threshold } from '@circlet/common/threshold';
import { compare, type CompareResult } from 'circlet';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { writeModel } from '../support/model.ts';
import { type Place, temporaryPlace } from '../support/place.ts';
import { circlet, untilAllGone } from '../support/program.ts';
import { lastJson, launch, run, succeeded } from '../support/runs.ts';

let place: Place;
let threshold: Threshold;
const at = (name: string): string => join(place.path, name);
const [A, B] = ['images/class-01/0.pgm', 'images/class-03/1.pgm'];

beforeAll(async () => {
  place = temporaryPlace();
  await using training = launch(place, [`--recipe=${place.recipe({ steps: 3 })}`, '--workers=1']);
  await succeeded(training);
  ({ threshold } = JSON.parse(readFileSync(at('runs/latest/report.json'), 'utf8')) as { threshold: Threshold });
});
afterAll(() => place[Symbol.dispose]());

it('keeps one threshold in the report, the model and the exports', async () => {
  expect(threshold).toMatchObject({ samePairs: 36, differentPairs: 240, crossValidated: true });
  expect(readModelThreshold(at('runs/latest/model.safetensors'))).toEqual(threshold);
  expect(readFileSync(at('runs/latest/report/index.html'), 'utf8')).toContain(`>${threshold.value}</span></td>`);
  const files = { onnx: '', safetensors: '', tfjs: '/model.json', savedmodel: '/assets.extra/circlet.json' };
  for (const [format, file] of Object.entries(files)) {
    await run(place, ['export', '--model=runs/latest', `--format=${format}`, `--out=out.${format}`]);
    expect(readFileSync(at(`out.${format}${file}`), 'latin1')).toMatch(
      new RegExp(`circlet\\.threshold[^]{1,6}${threshold.value}`),
    );
  }
});

it('gives a threshold to a model without one, and leaves its weights alone', async () => {
  const model = join(await writeModel(at('old'), place.recipe({ steps: 1 }), 1), 'model.safetensors');
  const before = await compare({ model, images: [at(A), at(B)], threads: 1 });
  expect(before).toMatchObject({
    same: null,
    threshold: null,
    warnings: [expect.stringContaining('--save-threshold')],
  });
  const { tensors } = await readSafetensors(model);
  const pairs = Array.from(
    { length: 4 },
    (_, i) => `class-01/${i}.pgm class-01/${(i + 1) % 4}.pgm 1\nclass-01/${i}.pgm class-05/${i}.pgm 0\n`,
  );
  writeFileSync(at('pairs.txt'), pairs.join(''));
  await run(place, [
    'evaluate',
    '--model=old',
    '--data=images',
    '--pairs=pairs.txt',
    '--save-threshold',
    '--threads=1',
  ]);
  expect(readModelThreshold(model)).toMatchObject({ samePairs: 4, differentPairs: 4 });
  expect((await readSafetensors(model)).tensors).toEqual(tensors);
});

it('serves what embed, compare and search print, and stops at SIGTERM', async () => {
  await run(place, ['embed', '--model=runs/latest', '--images=images', '--output=all.jsonl', '--threads=1']);
  const compared = lastJson<CompareResult>(await run(place, ['compare', A, B, '--json', '--threads=1']));
  expect(compared).toMatchObject({ threshold: threshold.value, same: compared.similarity >= threshold.value });
  type Found = { results: { neighbours: { id: string; similarity: number }[] }[] };
  const searched = lastJson<Found>(
    await run(place, ['search', '--index=all.jsonl', `--query=${A}`, '--k=3', '--json', '--threads=1']),
  );

  await using server = circlet(['api', '--port=0', '--index=all.jsonl', '--threads=1'], { cwd: place.path });
  const [origin] = await server.printed(/http:\/\/127\.0\.0\.1:\d+(?=\n)/);
  const post = (path: string, body: Buffer | string): Promise<Response> =>
    fetch(`${origin}${path}`, { method: 'POST', body });
  const near = (value: number): unknown => expect.closeTo(value, 4);

  const lines = readFileSync(at('all.jsonl'), 'utf8').trimEnd().split('\n');
  const rows = lines.map((line) => JSON.parse(line) as { id: string; embedding: number[] });
  await Promise.all(
    rows.map(async ({ id, embedding }, row) => {
      const file = readFileSync(join(place.data, id));
      const response = await post('/embed', row % 5 === 0 ? file.subarray(0, 40) : file);
      expect([response.status, await response.json()]).toMatchObject(
        row % 5 === 0
          ? [422, { error: { code: 'CIRCLET_DATA_IMAGE_CORRUPT' } }]
          : [200, { embeddings: [embedding.map(near)] }],
      );
    }),
  );
  const images = [A, B].map((name) => readFileSync(at(name), 'base64'));
  expect(await (await post('/compare', JSON.stringify({ images }))).json()).toEqual({
    ...compared,
    similarity: near(compared.similarity),
  });
  expect((await post('/compare?threshold=2', JSON.stringify({ images }))).status).toBe(400);
  expect(await (await post('/search?k=3', readFileSync(at(A)))).json()).toMatchObject({
    results: [
      { neighbours: searched.results[0]?.neighbours.map((one) => ({ ...one, similarity: near(one.similarity) })) },
    ],
  });
  expect(await (await fetch(`${origin}/metrics`)).text()).toContain('circlet_api_batch_images_sum 41\n');

  server.child.kill('SIGTERM');
  await succeeded(server);
  await untilAllGone(server);
});

it('stops serving when its decoders cannot start', async () => {
  writeFileSync(at('no-decoder.cjs'), String.raw`if (/decoder\/main\.js$/.test(process.argv[1])) process.exit(3);`);
  const env = { NODE_OPTIONS: `--require=${at('no-decoder.cjs')}` };
  await using server = circlet(['api', '--port=0', '--threads=1'], { cwd: place.path, env });
  const [origin] = await server.printed(/http:\/\/127\.0\.0\.1:\d+(?=\n)/);
  expect((await fetch(`${origin}/embed`, { method: 'POST', body: readFileSync(at(A)) })).status).toBe(500);
  expect(await server.ended).toMatchObject({ code: 2, stderr: expect.stringContaining('code 3') as string });
  await untilAllGone(server);
});
