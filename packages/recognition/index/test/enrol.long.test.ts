import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@circlet/testing/folders';
import { failure, naming } from '@circlet/testing/matchers';
import sharp from 'sharp';
import { expect, it } from 'vitest';
import { type EmbeddedFace, type IndexModel, openIndex } from '../src/index.ts';
import { photo, pixelModel, randomVector, range, sideBySide, vectorModel, view, views } from './support/inputs.ts';

it('says that an item matches another label, or that its label is another spelling', async () => {
  await using folder = await temporaryFolder();
  const heard: unknown[] = [];
  await using index = await openIndex(folder.path, { model: vectorModel(64), onWarning: (one) => heard.push(one) });
  await index.addAll(views(64, range(0, 30), 3));
  const kindsOf = async (thing: number, label: string): Promise<string[]> =>
    (await index.enrol([{ vector: view(64, thing, 9), label }])).flatMap(({ warnings }) =>
      warnings.map(({ kind }) => kind),
    );
  expect([await kindsOf(1, 'thing 1'), await kindsOf(40, 'Ann Lée'), await kindsOf(41, '1-12')]).toEqual([[], [], []]);
  for (const [at, label] of ['ann lee ', 'Ann_Lee', 'Lee, Ann', 'ANNLEE', 'Thing2'].entries()) {
    expect(await kindsOf(50 + at, label), label).toEqual(['other-spelling']);
  }
  expect([await kindsOf(60, '11-2'), await kindsOf(61, '12-1'), await kindsOf(62, 'Ann Lea')]).toEqual([[], [], []]);
  const id = await index.add(view(64, 2, 9), { label: 'thing 3' });
  expect(heard).toEqual([{ id, kind: 'other-label', message: naming('thing 2'), label: 'thing 2' }]);
});

it('says which items of one call match another label of that call', async () => {
  await using folder = await temporaryFolder();
  await using index = await openIndex(folder.path, { model: vectorModel(64) });
  const mistakes = [
    { vector: view(64, 0, 9), label: 'thing 1' },
    { vector: view(64, 2, 9), label: 'second name' },
  ];
  const enrolled = await index.enrol([...mistakes, ...views(64, range(0, 20), 3)]);
  expect(enrolled.slice(0, 2).map(({ warnings }) => warnings)).toMatchObject([
    [{ kind: 'other-label', label: 'thing 0' }],
    [{ kind: 'other-label', label: 'thing 2' }],
  ]);
  expect(enrolled.slice(2).flatMap(({ warnings }) => warnings)).toEqual([]);
});

it("reads a box of a 16-bit image in the model's value range", async () => {
  await using folder = await temporaryFolder();
  await using index = await openIndex(folder.path, { model: { ...pixelModel(8), valueRange: [1000, 1510] } });
  const levels = [
    ...(await sharp(await photo(1))
      .greyscale()
      .raw()
      .toBuffer()),
  ];
  const values = Buffer.from(Uint16Array.from(levels, (level) => 1000 + 2 * level).buffer).swap16();
  const [path, box] = [join(folder.path, 'scan.pgm'), [0, 0, 64, 32]];
  writeFileSync(path, Buffer.concat([Buffer.from('P5 64 64 65535\n'), values]));
  const crop = (await index.image(await index.add(path, { label: 'scan', box }))) as Buffer;
  expect([...(await sharp(crop).greyscale().raw().toBuffer())]).toEqual(levels.slice(0, 64 * 32));
  for (const image of [path, await photo(1)]) {
    expect((await index.identify(image, { boxes: [box] })).similarity).toBe(1);
  }
});

it('stores an item once, also if two calls bring it together', async () => {
  await using folder = await temporaryFolder();
  await using index = await openIndex(folder.path, { model: pixelModel(8) });
  const item = { image: await photo(1), label: 'a' };
  const results = (await Promise.all([index.enrol([item, item]), index.enrol([item])])).flat();
  expect([results.map(({ id }) => id), results.filter(({ isNew }) => isNew).length]).toEqual([[1, 1, 1], 1]);
  expect(await index.enrol([{ ...item, metadata: { price: 4 } }])).toMatchObject([{ id: 2, isNew: true }]);
});

const face = (left: number, side: number, key: number, sharpness = 1): EmbeddedFace => ({
  box: [left, 0, left + side, side],
  landmarks: [0.34, 0.46, 0.66, 0.46, 0.5, 0.64, 0.37, 0.82, 0.63, 0.82].map(
    (at, axis) => side * at + (axis % 2 ? 0 : left),
  ),
  score: 0.9,
  sharpness,
  embedding: randomVector(16, key),
});
/** Returns a face model that sees these faces in every wide photo, and none in a close-up. */
const seeing = (...faces: EmbeddedFace[]): IndexModel => ({
  ...vectorModel(16),
  faces: true,
  embedFaces: async (image) => ((await sharp(image).metadata()).width > 200 ? faces : []),
});

it('enrols the main face with a warning, or the face of a box or vector, and keeps only that face', async () => {
  await using folder = await temporaryFolder();
  const [main, other] = [face(0, 64, 1), face(128, 64, 2)];
  await using index = await openIndex(folder.path, { model: seeing(main, other) });
  const white = sharp({ create: { width: 96, height: 80, channels: 3, background: 'white' } });
  const image = await white.extend({ left: 112, background: 'black' }).png().toBuffer();
  expect(
    await index.enrol([
      { image, label: 'ann' },
      { image, label: 'bob', box: [120, 5, 180, 70] },
      { image, label: 'cara', vector: other.embedding },
    ]),
  ).toMatchObject([
    { box: main.box, warnings: [{ kind: 'other-faces' }] },
    { box: other.box, warnings: [{ kind: 'other-label', label: 'cara' }] },
    { box: other.box, warnings: [{ kind: 'other-label', label: 'bob' }] },
  ]);
  const brightest = async (id: number): Promise<unknown> =>
    (await sharp((await index.image(id)) as Buffer).stats()).channels[0]?.max;
  expect([await brightest(1), await brightest(2)]).toEqual([0, 255]);
  await expect(index.add(image, { label: 'dan', box: [70, 0, 90, 20] })).rejects.toThrow(
    failure('CIRCLET_DATA_IMAGE_NO_FACE', '70,0,90,20'),
  );
});

it('warns of tiny and blurred faces, and names a tiny one only by a given threshold', async () => {
  await using folder = await temporaryFolder();
  const [tiny, blurred] = [face(0, 24, 1), face(0, 64, 2, 0.1)];
  await using index = await openIndex(folder.path, { model: seeing() });
  const image = await photo(1);
  expect(
    await index.enrol([tiny, blurred].map((one, at) => ({ image, faces: [one], label: String(at) }))),
  ).toMatchObject([{ warnings: [{ kind: 'small-face' }] }, { warnings: [{ kind: 'blurred-face' }] }]);
  const answer = await index.identifyFaces([tiny, blurred]);
  expect(answer).toMatchObject({ label: null, faces: [{ label: null }, { label: '1' }] });
  expect(answer.warnings).toContainEqual(naming('small', 24));
  expect(await index.identifyFaces([tiny], { threshold: 0.9 })).toMatchObject({ label: '0' });
});

it('lets enrolled tiny faces neither raise the threshold nor name a stranger', async () => {
  await using folder = await temporaryFolder();
  await using index = await openIndex(folder.path, { model: seeing() });
  await index.enrol(range(0, 40).map((at) => ({ vector: view(16, at >> 1, at, 0.2), label: `thing ${at >> 1}` })));
  const { threshold } = await index.calibrate();
  const blur = (shot: number): Float32Array => view(16, 99, shot, 0.1);
  for (const shot of range(0, 6)) {
    const faces = [{ ...face(0, 24, 1), embedding: blur(shot) }];
    await index.enrol([{ image: await photo(shot), faces, label: `thing ${Math.max(0, shot - 2)}` }]);
  }
  expect((await index.calibrate()).threshold).toBeCloseTo(threshold, 2);
  expect(await index.identify(blur(9))).toMatchObject({ label: null });
  expect((await index.identify(blur(9), { threshold: 0.9 })).label).not.toBeNull();
});

it('enrols, identifies and embeds again the boxes of any model', async () => {
  await using folder = await temporaryFolder();
  const [location, path, shelf] = [join(folder.path, 'index'), join(folder.path, 'shelf.png'), await sideBySide(1, 2)];
  const [left, right] = [0, 64].map((at) => [at, 0, at + 64, 64]) as [number[], number[]];
  writeFileSync(path, shelf);
  await using old = await openIndex(location, { model: pixelModel(8) });
  await old.addAll([
    { image: shelf, box: left, label: 'one' },
    { image: path, box: right, label: 'two' },
  ]);
  for (const box of [[0, 0, 5], [9, 9, 1, 1], [0.1, 0.1, 0.6, 0.9], [500, 0, 600, 9], 'all' as never]) {
    await expect(old.add(shelf, { label: 'bad', box })).rejects.toThrow(failure('CIRCLET_INDEX_INPUT', 'box'));
  }
  await using index = await openIndex(location, { model: pixelModel(6), reembed: true });
  expect(await sharp((await index.image(1)) as Buffer).metadata()).toMatchObject({ width: 64 });
  const same = expect.closeTo(1, 3) as number;
  expect(await index.identify(await sideBySide(2, 1), { boxes: [left, right] })).toMatchObject({
    label: 'two',
    boxes: [
      { box: left, label: 'two', similarity: same },
      { box: right, label: 'one', similarity: same },
    ],
  });
});
