import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { imageFile, keyedRandom } from '@circlet/data';
import { type FaceSearch, type ImageIndex, openIndex } from '@circlet/index';
import sharp from 'sharp';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type EnrolFlags, enrolImages, type Enrolment } from '../src/operations/enrol.ts';
import type { LoadedModel } from '../src/operations/load-model.ts';
import { openImages } from '../src/operations/use-index.ts';
import { groupsTable } from '../src/operations/groups-table.ts';

const faceAt = (left: number) => ({
  box: [left, 0, left + 64, 64],
  landmarks: [22, 29, 42, 29, 32, 41, 24, 52, 40, 52].map((value, axis) => value + (axis % 2 ? 0 : left)),
});
const FACES = [faceAt(0), faceAt(64)];

async function pixelsOf(image: Uint8Array | string, left = 0): Promise<Float32Array> {
  const square = sharp(image).extract({ left, top: 0, width: 64, height: 64 });
  return Float32Array.from(await square.resize(8, 8).greyscale().raw().toBuffer(), (value) => value - 127.5);
}

/** Its embedding is the shrunk image. As a face model, it sees a face in each half of a photo. */
const standIn = {
  sha256: 'pixels',
  dimension: 64,
  faces: false,
  resize: {},
  embed: (images: Uint8Array | Uint8Array[]) =>
    Array.isArray(images) ? Promise.all(images.map((image) => pixelsOf(image))) : pixelsOf(images),
  embedFaces: (image: Uint8Array, { face }: FaceSearch = {}) =>
    Promise.all(
      (face ? [face] : FACES).map(async (one) => ({ ...one, score: 1, embedding: await pixelsOf(image, one.box[0]) })),
    ),
};
const model = standIn as unknown as LoadedModel;

let root: string;
let index: ImageIndex;
let lines: string[];
const at = (name: string): string => join(root, name);
const labels = async (): Promise<string[]> => (await index.list()).map(({ label }) => label);

beforeEach(async () => {
  [root, lines, standIn.faces] = [mkdtempSync(join(tmpdir(), 'circlet-test-')), [], false];
  index = await openIndex(at('index'), { model });
  writeFileSync(at('groups.html'), '');
});
afterEach(async () => {
  await index.close();
  rmSync(root, { recursive: true });
});

async function put(name: string, thing: number, shot = 0): Promise<string> {
  const [pattern, noise] = [keyedRandom(thing), keyedRandom(thing, shot)];
  const pixels = Uint8Array.from({ length: 128 }, () => 20 + pattern.below(160) + noise.below(60));
  mkdirSync(dirname(at(name)), { recursive: true });
  await sharp(pixels, { raw: { width: 16, height: 8, channels: 1 } })
    .resize(128, 64)
    .toFile(at(name));
  return at(name);
}

async function add(source: string, more: Partial<EnrolFlags> = {}): Promise<Enrolment> {
  const [sources, flags] = [[at(source)], { index: index.location, ...more }];
  const context = { signal: new AbortController().signal, onLine: (line: string) => lines.push(line) };
  await using images = await openImages(sources, flags, context, flags.label === undefined);
  return await enrolImages({ sources, images, index, model, flags, context });
}

/** Adds a table that labels the things from `first` on. A number stands for that group. */
async function addTable(rowLabels: (string | number)[], first = 0): Promise<Enrolment> {
  const rows = rowLabels.map(async (label, row) => {
    const name = `ann/${first + row}.png`;
    await put(name, first + row);
    return `${name},${typeof label === 'number' ? `group-${label}` : label}\n`;
  });
  writeFileSync(at('groups.csv'), `path,label\n${(await Promise.all(rows)).join('')}`);
  return await add('groups.csv');
}

it("matches a table's groups by their images, and keeps names and unrelated groups apart", async () => {
  await addTable([1, 1, 2, 2]);
  await index.rename('group-1', 'Ann');
  await addTable([2, 2, 1, 1, 2]);
  await addTable([1, 2], 10);
  expect(await addTable([1, 2], 10)).toMatchObject({ added: [], moved: [] });
  expect(await labels()).toEqual(['Ann', 'Ann', 'group-2', 'group-2', 'Ann', 'group-3', 'group-4']);
  await index.rename('group-2', 'Bob');
  expect(await addTable([1, 1, 1, 1, 1])).toMatchObject({ added: [], moved: [] });
});

it('follows the splits, merges and names of a table, and reports a row that has become unknown', async () => {
  await addTable([1, 1, 1, 2, 3, 3]);
  expect(await addTable([1, 1, 9, 1, 'ann', 'unknown'])).toMatchObject({ added: [], gone: [{ id: 6 }] });
  expect(await labels()).toEqual(['group-1', 'group-1', 'group-9', 'group-1', 'ann', 'group-3']);
});

it("takes the labels of the user's own table as they are", async () => {
  rmSync(at('groups.html'));
  await addTable([1, 2]);
  await addTable([1, 2], 10);
  expect(await labels()).toEqual(['group-1', 'group-2', 'group-1', 'group-2']);
});

it('does not report a lone photo that was named by hand', async () => {
  await index.add(await put('ann/2.png', 2), { label: 'dan' });
  expect(await addTable([1, 1, 'unknown'])).toMatchObject({ gone: [] });
});

it('erases nothing when --label gives a former name to new photos at the same paths', async () => {
  await put('inbox/1.png', 1);
  await add('inbox', { label: 'bob' });
  await index.rename('bob', 'ann');
  await put('inbox/1.png', 2);
  await add('inbox', { label: 'bob' });
  expect(await labels()).toEqual(['ann', 'bob']);
});

it('names a grouped item once, and remembers the folder that it left', async () => {
  const image = await put('people/ann/1.png', 1);
  await add('people');
  await index.move(1, 'group-1');
  await index.enrol(['bob', 'carl'].map((label) => ({ image, label })));
  await add('people');
  expect(await labels()).toEqual(['bob', 'carl']);
});

it('passes a rename on to the picture that replaces a file, but no move', async () => {
  for (const thing of [1, 2]) await put(`people/ann/${thing}.png`, thing);
  await add('people');
  await index.rename('ann', 'Ann');
  await index.move(1, 'bob');
  for (const thing of [1, 2]) await put(`people/ann/${thing}.png`, 10 + thing);
  expect(await add('people')).toMatchObject({ replaced: { length: 2 } });
  expect(await labels()).toEqual(['Ann', 'Ann']);
});

it('keeps a move when the folder is renamed, but not when the file is moved', async () => {
  for (const thing of [1, 2]) await put(`people/ann/${thing}.png`, thing);
  await add('people');
  await index.move(1, 'bob');
  renameSync(at('people/ann'), at('people/anna'));
  await add('people');
  await add('people');
  expect(await labels()).toEqual(['bob', 'anna']);
  mkdirSync(at('people/carl'));
  renameSync(at('people/anna/1.png'), at('people/carl/1.png'));
  await add('people');
  expect(await labels()).toEqual(['carl', 'anna']);
});

it.each([{}, { box: [0, 0, 64, 64] }])('keeps a merge when --label is repeated with more flags: %o', async (flags) => {
  const path = await put('photos/1.png', 1);
  await add('photos', { ...flags, label: 'anne' });
  await index.merge('anne', 'Ann');
  await add('photos', { ...flags, label: 'anne', keepImages: true, metadata: { age: 4 } });
  rmSync(path);
  expect(await labels()).toEqual(['Ann']);
  expect(await index.image(1)).not.toBeNull();
  expect(lines.join()).toContain('--metadata');
});

it('enrols a face once, whether a table, grouping or a folder brings it', async () => {
  standIn.faces = true;
  const paths = await Promise.all(Array.from({ length: 9 }, (_, shot) => put(`heap/${shot}.png`, shot % 3, shot)));
  const addFaces = (path: string, names: string[]): Promise<Enrolment> => {
    const groups = names.map((label, side) => ({ label, images: [{ path, ...FACES[side] }] }));
    writeFileSync(at('groups.csv'), groupsTable(groups, []));
    return add('groups.csv');
  };
  await addFaces('heap/0.png', ['group-1', 'group-2']);
  expect(await index.group(paths)).toMatchObject({ added: 16 });
  expect(await addFaces('heap/1.png', ['group-1', 'bob'])).toMatchObject({ added: [], moved: [{ label: 'bob' }] });
  mkdirSync(at('people/ann'), { recursive: true });
  renameSync(at('heap/2.png'), at('people/ann/2.png'));
  expect(await add('people')).toMatchObject({ added: [] });
  expect(await index.list({ label: 'ann' })).toMatchObject([{ ...faceAt(0), path: at('people/ann/2.png') }]);

  // An index of format 1 holds a row as its crop.
  const crop = await imageFile({ kind: 'file', path: await put('old.png', 7), ...faceAt(0) }, {});
  await index.enrol([{ image: crop.bytes, vector: await pixelsOf(crop.bytes), faces: [], label: 'dan' }]);
  expect(await addFaces('old.png', ['dan'])).toMatchObject({ added: [], moved: [] });
});

it.each([false, true])('keeps a correction after a photo is tagged and moved, with a face model: %s', async (faces) => {
  standIn.faces = faces;
  const path = await put('people/ann/0.png', 1);
  await add('people');
  await index.move(1, 'bea');
  const tag = (to: string, ImageDescription: string): Promise<unknown> =>
    sharp(readFileSync(path)).withExif({ IFD0: { ImageDescription } }).toFile(to);
  await tag(path, 'rating 4');
  expect(await add('people')).toMatchObject({ added: [], present: 1, replaced: [], gone: [] });
  await tag(at('people/ann/best.png'), 'rating 5');
  rmSync(path);
  expect(await add('people')).toMatchObject({ added: [], moved: [{ path: at('people/ann/best.png') }] });
  expect(await labels()).toEqual(['bea']);
});

it('writes a table whose cells stay text in a spreadsheet, and reads it back unchanged', async () => {
  const names = [
    '=1+1',
    '+49',
    '-',
    '@ann',
    '007',
    '3-4',
    'TRUE',
    'May 5',
    'Nan',
    "'=x'",
    "['a']",
    ' a, "b" ',
    'Zoë',
    '42',
  ];
  const groups = names.map((label, thing) => ({ label, images: [{ path: `${'=+-@ '[thing % 5]}${thing}.png` }] }));
  for (const [thing, { images }] of groups.entries()) await put(images[0]?.path as string, thing);
  const table = groupsTable(groups, []);
  expect(table.split('\n').filter((row) => !/^"\.\/[^"]*","'/.test(row))).toEqual([
    'path,label,labels_escaped',
    '"./-12.png","Zoë",',
    '"./@13.png",42,',
    '',
  ]);
  writeFileSync(at('groups.csv'), table);
  await add('groups.csv', { unknownLabels: 'keep' });
  const read = (await index.list()).map(({ label, path }) => [label, path]);
  expect(read.sort()).toEqual(groups.map(({ label, images }) => [label, at(images[0]?.path as string)]).sort());

  // A table without the last column is read as it is written.
  await put('a.png', 20);
  writeFileSync(at('groups.csv'), `path,label\n"a.png","'=1+1"\n`);
  expect(await add('groups.csv')).toMatchObject({ added: [{ label: "'=1+1" }] });
  await put('b.png', 21);
  writeFileSync(at('groups.csv'), `path,label,labels_escaped\nb.png,'t Hooft,\n`);
  expect(await add('groups.csv')).toMatchObject({ added: [{ label: "'t Hooft" }] });
});
