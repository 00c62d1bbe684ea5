import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { locateRuntime } from '@circlet/tensorflow';
import { failure, naming } from '@circlet/testing/matchers';
import { standInDetector, standInPhoto } from '@circlet/testing/stand-in-detector';
import { readSafetensors } from '@circlet/training';
import { group as groupImages, type GroupResult, type Identification, loadModel, openIndex } from 'circlet';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { temporaryPlace } from '../support/place.ts';
import { circlet } from '../support/program.ts';
import { lastJson, run } from '../support/runs.ts';

const place = temporaryPlace();
const at = (name: string): string => join(place.path, name);
const json = async <T>(...args: string[]): Promise<T> => lastJson<T>(await run(place, [...args, '--json']));
const FAST = ['--threads=1', '--skip-embeddings'];
const DOUBTFUL = [
  { image: 'p0/group.ppm', faces: 2 },
  { image: 'p0/none.ppm', faces: 0 },
];
const FACES = [
  { label: 'p0', box: [96, 32, 128, 64] },
  { label: 'p5', box: [0, 96, 32, 128] },
];

function countDetections(): number {
  const files = readdirSync(at('cache/circlet/data'), { recursive: true, withFileTypes: true });
  const texts = files
    .filter(({ name }) => name.length === 3)
    .map(({ parentPath, name }) => readFileSync(join(parentPath, name), 'utf8'));
  return texts.join('').split(';').length - 1;
}

beforeAll(async () => {
  // TensorFlow is installed in the usual cache.
  vi.stubEnv('CIRCLET_TENSORFLOW_DIR', locateRuntime().directory);
  vi.stubEnv('XDG_CACHE_HOME', at('cache'));
  vi.stubEnv('HF_HUB_OFFLINE', '1');
  vi.stubEnv('HF_HUB_CACHE', at('hub'));
  for (let person = 0; person < 8; person++) {
    mkdirSync(at(`people/p${person}`), { recursive: true });
    for (let photo = 0; photo < 4; photo++) {
      const face = { person, row: (photo + person) % 4, column: (photo + 2 * person) % 6 };
      writeFileSync(at(`people/p${person}/${photo}.ppm`), standInPhoto([face], 20 * photo + person));
    }
  }
  const group = [
    { person: 5, row: 3, column: 0 },
    { person: 0, row: 1, column: 3 },
  ];
  writeFileSync(at('people/p0/group.ppm'), standInPhoto(group));
  writeFileSync(at('people/p0/none.ppm'), standInPhoto([], 99));
  writeFileSync(at('yunet.onnx'), standInDetector({ side: 640 }));
  const recipe = place.recipe({ steps: 4, data: at('people') });
  await run(place, [
    'launch',
    `--recipe=${recipe}`,
    '--detector=yunet.onnx',
    '--workers=2',
    '--run-dir=a',
    '--threads=1',
  ]);
  rmSync(at('yunet.onnx'));
});
afterAll(() => {
  vi.unstubAllEnvs();
  place[Symbol.dispose]();
});

it('lists the doubtful photos, and detects once for all ranks, a resumed run and further training', async () => {
  expect(JSON.parse(readFileSync(at('a/doubtful-faces.json'), 'utf8'))).toEqual(DOUBTFUL);
  await run(place, ['launch', '--resume=a', '--steps=6', '--workers=1', '--run-dir=b', ...FAST]);
  await run(place, ['train', 'people', '--pretrained=b', '--run-dir=c', '--minutes=0.2', ...FAST]);
  expect(readFileSync(at('c/detector.onnx'))).toEqual(readFileSync(at('a/detector.onnx')));
  expect(await json('inspect', 'people', '--detector=c/detector.onnx', '--skip-duplicates')).toMatchObject({
    doubtfulFaces: DOUBTFUL,
  });
  expect(countDetections()).toBe(34);
});

it('embeds the same face through every door, and nothing for a photo without one', async () => {
  expect(await json('embed', '--images=people/p0', '--output=p0.jsonl', '--model=a')).toMatchObject({
    rows: 5,
    broken: 1,
  });
  const { embedding } = lastJson<{ embedding: number[] }>(readFileSync(at('p0.jsonl'), 'utf8'));
  await using model = await loadModel(at('a'), { threads: 1 });
  const group = at('people/p0/group.ppm');
  const close = embedding.map((value) => expect.closeTo(value, 5) as number);
  expect([...(await model.embed(group))]).toEqual(close);
  expect([...((await model.embedFaces(group))[0]?.embedding ?? [])]).toEqual(close);
  await expect(model.embed(at('people/p0/none.ppm'))).rejects.toThrow(failure('CIRCLET_DATA_IMAGE_NO_FACE'));
  expect((await model.compare(group, at('people/p0/0.ppm'))).warnings).toContainEqual(naming('group.ppm'));

  expect(await json('index', 'add', 'people', '--index=staff', '--model=a')).toMatchObject({
    added: { length: 33 },
    broken: 1,
  });
  const photos = ['people/p0/group.ppm', 'people/p0/none.ppm'];
  const answers = [
    { label: 'p0', faces: FACES },
    { label: null, neighbours: [], faces: [] },
  ];
  expect(await json('identify', ...photos, '--index=staff', '--threshold=0.9')).toMatchObject({ results: answers });
  await using index = await openIndex(at('staff'), { model });
  expect(await Promise.all(photos.map((photo) => index.identify(at(photo), { threshold: 0.9 })))).toMatchObject(
    answers,
  );

  await using server = circlet(['api', '--model=a', '--index=staff', '--port=0', '--max-batch=1'], { cwd: place.path });
  const [origin] = await server.printed(/http:\/\/127\.0\.0\.1:\d+(?=\n)/);
  const post = async (path: string, photo: string) => {
    const response = await fetch(origin + path, { method: 'POST', body: readFileSync(at(photo)) });
    return { status: response.status, ...((await response.json()) as { results?: Identification[] }) };
  };
  const served = await Promise.all(photos.map((photo) => post('/identify?threshold=0.9', photo)));
  expect(served.map(({ results }) => results?.[0])).toMatchObject(answers);
  expect(await post('/embed', 'people/p0/group.ppm')).toMatchObject({ embeddings: [close] });
  expect(await post('/items?label=x', 'people/p0/none.ppm')).toMatchObject({
    status: 422,
    error: { code: 'CIRCLET_DATA_IMAGE_NO_FACE' },
  });
});

it('enrols a chosen face, and embeds the same one again from its crop or its file', async () => {
  const [group, index] = ['people/p0/group.ppm', '--index=chosen'];
  await json('index', 'add', group, '--label=p5', '--box=0,90,40,128', '--keep-images', index, '--model=a');
  await using model = await loadModel(at('a'), { threads: 1 });
  const [main, other] = await model.embedFaces(at(group));
  await using old = await openIndex(at('chosen'), { model });
  await old.add(at(group), { label: 'p5', box: other?.box });
  const renamed = {
    ...model,
    sha256: 'another',
    embedFaces: async (...args: Parameters<typeof model.embedFaces>) =>
      (await model.embedFaces(...args)).map((face) => ({ ...face, embedding: face.embedding.slice() })),
  };
  await using again = await openIndex(at('chosen'), { model: renamed, reembed: true });
  const similarities = async (face: typeof main): Promise<number[]> =>
    (await again.search([...(face?.embedding ?? [])])).sort((a, b) => a.id - b.id).map(({ similarity }) => similarity);
  const [[cropToOther = NaN, fileToOther], [cropToMain = NaN]] = [await similarities(other), await similarities(main)];
  expect(fileToOther).toBeCloseTo(1, 5);
  expect(1 - cropToOther).toBeLessThan((1 - cropToMain) / 2);
});

it('passes the detector on from a prepared set, hashes it, and says in an export that faces must be aligned', async () => {
  writeFileSync(at('other.onnx'), standInDetector());
  expect(await json('prepare', '--data=people', '--out=set', '--detector=other.onnx')).toMatchObject({
    images: 33,
    broken: 1,
  });
  const recipe = place.recipe({ steps: 1, data: at('set') });
  await using checked = circlet(['launch', `--recipe=${recipe}`, '--check', '--faces'], { cwd: place.path });
  expect(await checked.ended).toMatchObject({ code: 0, stdout: naming('set/detector.onnx') });

  await run(place, [
    'import',
    '--weights=a/model.safetensors',
    '--recipe=a/recipe.yaml',
    '--detector=other.onnx',
    '--out=d',
  ]);
  await using other = circlet(['search', '--index=p0.jsonl', '--query=people/p1/0.ppm', '--model=d'], {
    cwd: place.path,
  });
  expect(await other.ended).toMatchObject({ code: 2, stderr: naming('was made by model') });
  cpSync(at('a/detector.onnx'), at('d/detector.onnx'));
  await expect(loadModel(at('d'))).rejects.toThrow(failure('CIRCLET_DATA_DETECTOR'));

  await run(place, ['export', '--model=a', '--format=safetensors', '--out=a.safetensors']);
  expect((await readSafetensors(at('a.safetensors'))).metadata).toMatchObject({ 'circlet.faces': 'aligned' });
  await using offline = circlet(['inspect', 'people', '--faces'], { cwd: place.path });
  expect(await offline.ended).toMatchObject({ code: 2, stderr: naming('--detector=FILE') });
});

it('groups every face of a heap, and writes a table that training and an index read', async () => {
  mkdirSync(at('heap/more'), { recursive: true });
  const put = (name: string, faces: Parameters<typeof standInPhoto>[0], background = 0): void =>
    writeFileSync(at(`heap/${name}.ppm`), standInPhoto(faces, background));
  const namesOf = (person: number): string[] => [0, 1, 2].map((photo) => `${person}-${photo}.ppm`);
  // After four steps, the model tells only the people apart that it has trained on.
  for (const person of [0, 2, 4]) {
    for (const photo of [0, 1, 2]) put(`${person}-${photo}`, [{ person, row: photo + 1, column: person }]);
  }
  const both = 'more/a,b "b" <c>';
  put(both, [
    { person: 2, row: 3, column: 0 },
    { person: 0, row: 1, column: 3 },
  ]);
  put('none', []);
  writeFileSync(at('heap/broken.jpg'), 'no image');
  cpSync(at('heap/4-0.ppm'), at('heap/more/copy.ppm'));
  const files = readdirSync(at('heap'), { recursive: true });

  const result = await json<GroupResult>('group', 'heap', '--model=a', '--threads=1');
  expect(result.groups.map(({ images }) => images.map(({ path }) => path).sort()).sort()).toEqual([
    [...namesOf(0), `${both}.ppm`],
    [...namesOf(2), `${both}.ppm`],
    [...namesOf(4), 'more/copy.ppm'],
  ]);
  expect(result).toMatchObject({ alone: [], withoutFace: ['none.ppm'], broken: 1 });
  expect(readdirSync(at('heap'), { recursive: true })).toEqual(files);
  const page = readFileSync(result.page, 'utf8');
  expect(page.match(/base64,\/9j\//g)).toHaveLength(12);
  expect(page).not.toContain('<c>');

  const table = [result.table, '--image-root=heap'];
  expect(await json('inspect', ...table, '--skip-duplicates')).toMatchObject({ images: 12 });
  await run(place, ['index', 'add', ...table, '--index=grouped', '--model=a', '--threads=1']);
  await using index = await openIndex(at('grouped'));
  expect((await index.labels()).map(({ label }) => label)).toEqual(['group-1', 'group-2', 'group-3']);

  const options = { images: at('heap'), model: at('a'), threads: 1 };
  await expect(groupImages({ ...options, output: at('groups') })).rejects.toThrow('may hold your corrections');
  const finer = await groupImages({ ...options, output: at('groups'), threshold: 1 });
  expect(finer).toMatchObject({ threshold: 1, embedded: 0 });
  await expect(groupImages({ ...options, output: at('heap/groups') })).rejects.toThrow('lies among the images');
  await expect(groupImages({ ...options, images: result.table })).rejects.toThrow('is not a folder');

  const kept = { images: at('heap'), index: at('album'), output: at('groups'), threads: 1 };
  expect(await groupImages({ ...kept, model: at('a') })).toMatchObject({ embedded: 11, added: 11 });
  await using album = await openIndex(at('album'));
  const name = 'Lee, "Ann" <c>';
  await album.rename((await album.list())[0]?.label as string, name);
  put(
    'twins',
    [0, 4].map((column) => ({ person: 0, row: 2, column })),
  );
  const again = await groupImages(kept);
  expect(again).toMatchObject({ embedded: 1, added: 1, alone: [{ path: 'twins.ppm' }], withoutFace: ['none.ppm'] });
  expect(again.groups[0]).toMatchObject({ label: name, images: { length: 5 } });
  expect(readFileSync(again.page, 'utf8')).not.toContain('<c>');
  writeFileSync(again.table, readFileSync(again.table, 'utf8').replace('"Lee, ""Ann"" <c>"', 'Bob'));
  await expect(groupImages(kept)).rejects.toThrow('may hold your corrections');

  mkdirSync(at('copies'));
  for (const copy of [0, 1, 2]) {
    for (const person of [0, 4]) cpSync(at(`heap/${person}-0.ppm`), at(`copies/${person}-${copy}.ppm`));
  }
  const copies = await groupImages({ ...options, images: at('copies'), output: at('no-groups') });
  expect(copies.groups).toEqual([]);
  expect(readFileSync(copies.table, 'utf8').match(/,unknown,/g)).toHaveLength(6);
});
