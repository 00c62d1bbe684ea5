import { runInNewContext } from 'node:vm';
import type { Threshold } from '@circlet/common/threshold';
import { temporaryFolder } from '@circlet/testing/folders';
import { failure, naming } from '@circlet/testing/matchers';
import sharp from 'sharp';
import { expect, it } from 'vitest';
import { curatorOf } from '../src/curator.ts';
import { openIndex } from '../src/index.ts';
import { photo, pixelModel, range, sideBySide, vectorModel, view, views } from './support/inputs.ts';

it('measures again only after a tenth of the items have changed, and says what the model was trained on', async () => {
  await using folder = await temporaryFolder();
  let numMeasurements = 0;
  const trainedLabels = (): Promise<string[]> => Promise.resolve(range(0, ++numMeasurements).map(String));
  const options = { model: { ...vectorModel(16), trainedLabels } };
  await using index = await openIndex(folder.path, options);
  await index.addAll(views(16, range(0, 50), 2));
  for (const item of views(16, range(50, 64), 1)) {
    await index.identify(view(16, 0, 0));
    await curatorOf(index).thresholds.settle();
    await index.addAll([item]);
  }
  await using other = await openIndex(folder.path, options);
  expect((await other.identify(view(16, 0, 0))).warnings).toContainEqual(naming('trained', 2));
  expect(numMeasurements).toBe(2);
});

it.each([1, 2, 4, 8])(
  'tells a stranger from the only photos of %d labels, and says what it went by',
  async (numLabels) => {
    await using folder = await temporaryFolder();
    await using index = await openIndex(folder.path, { model: pixelModel(8) });
    for (const thing of range(0, numLabels)) await index.add(await photo(thing), { label: `thing ${thing}` });
    const basis = numLabels < 5 ? 'fallback' : 'extrapolated';
    expect(await index.identify(await photo(0, 1))).toMatchObject({
      label: 'thing 0',
      basis,
      missRate: null,
      warnings: [naming('labels')],
    });
    expect(await index.identify(await photo(77))).toMatchObject({
      label: null,
      similarity: expect.any(Number) as number,
    });
    expect(await index.identify(await photo(77), { threshold: -1 })).toMatchObject({
      label: naming('thing'),
      basis: 'given',
    });
  },
);

it('takes the threshold for pairs while the index is too small', async () => {
  await using folder = await temporaryFolder();
  const stricter = [
    { value: 0.6, falseAcceptRate: 0.01 },
    { value: 0.7, falseAcceptRate: 0.001 },
  ];
  const threshold = { value: 0.4, falseAcceptRate: 0.1, stricter } as unknown as Threshold;
  await using index = await openIndex(folder.path, { model: { ...vectorModel(16), threshold } });
  await index.addAll(views(16, [1], 1));
  expect(await index.calibrate()).toMatchObject({ threshold: 0.6, falseIdentificationRate: null });
});

it('an index takes vectors from another realm', async () => {
  await using folder = await temporaryFolder();
  await using index = await openIndex(folder.path, { model: vectorModel(2) });
  await index.add(runInNewContext('Float32Array.of(1, 0)') as Float32Array, { label: 'mug' });
  expect(await index.search(runInNewContext('Float64Array.of(1, 0.1)') as number[], { k: 1 })).toMatchObject([
    { label: 'mug' },
  ]);
});

it('answers while a calibration is under way, whether it is the first, a due or an overdue one', async () => {
  await using folder = await temporaryFolder();
  // A measurement cannot end before the model has answered.
  let gate = Promise.resolve<string[]>([]);
  let open: (labels: string[]) => void;
  await using index = await openIndex(folder.path, { model: { ...vectorModel(64), trainedLabels: () => gate } });
  const query = view(64, 0, 9, 0.1);
  const addAndAsk = async (begin: number, end: number): Promise<unknown[]> => {
    gate = new Promise((resolve) => (open = resolve));
    await index.addAll(views(64, range(begin, end), 2));
    const answers = [await index.identify(query, { threshold: 0.6 }), await index.identify(query)];
    open([]);
    await curatorOf(index).thresholds.settle();
    expect((await index.identify(query)).warnings).not.toContainEqual(naming('estimated'));
    return answers;
  };
  const estimated = [
    { label: 'thing 0', basis: 'given', falseIdentificationRate: null },
    { label: 'thing 0', warnings: expect.arrayContaining([naming('estimated')]) as unknown },
  ];
  const measured = { label: 'thing 0', falseIdentificationRate: expect.any(Number) as number };
  expect(await addAndAsk(0, 60)).toMatchObject(estimated);
  expect(await addAndAsk(60, 70)).toMatchObject([measured, measured]);
  expect(await addAndAsk(70, 150)).toMatchObject(estimated);
});

it('is calibrated for a program that opens, asks once and closes', async () => {
  await using folder = await temporaryFolder();
  const ask = async (items: ReturnType<typeof views>) => {
    await using index = await openIndex(folder.path, { model: vectorModel(64) });
    await index.addAll(items);
    return (await index.identify(view(64, 0, 9, 0.1))).warnings;
  };
  expect(await ask(views(64, range(0, 150), 3))).toContainEqual(naming('estimated'));
  expect(await ask([])).not.toContainEqual(naming('estimated'));
});

it('uses the bytes and vectors that a call was given, although their buffer is filled again', async () => {
  await using folder = await temporaryFolder();
  const model = pixelModel(8);
  await using index = await openIndex(folder.path, { model });
  const files = await Promise.all([0, 1, 2].map((thing) => photo(thing)));
  const bytes = Buffer.alloc(Math.max(...files.map(({ length }) => length)));
  const refilled = (file: Buffer): Buffer => bytes.subarray(0, file.copy(bytes));
  await Promise.all(files.map((file, at) => index.add(refilled(file), { label: String(at) })));
  const vector = new Float32Array(model.dimension);
  const vectors = await model.embed(files);
  const answers = await Promise.all([
    ...files.map((file) => index.identify(refilled(file))),
    ...vectors.map((values) => {
      vector.set(values);
      return index.identify(vector);
    }),
  ]);
  expect(answers.map(({ label }) => label).join('')).toBe('012012');
});

it('answers for each box of raw pixels, also for none, an empty one and one outside the frame', async () => {
  await using folder = await temporaryFolder();
  await using index = await openIndex(folder.path, { model: pixelModel(8) });
  await index.add(await photo(2), { label: 'two' });
  const data = await sharp(await sideBySide(1, 2))
    .removeAlpha()
    .toColourspace('srgb')
    .raw()
    .toBuffer();
  const frame = { data, width: 128, height: 64, channels: 3 } as const;
  const nothing = { label: null, similarity: null, neighbours: [] };
  const boxes = [
    [500, 0, 600, 64],
    [64, -9, 140, 64],
    [128, 0, 128, 64],
  ];
  expect(await index.identify(frame, { boxes })).toMatchObject({
    boxes: [nothing, { label: 'two', similarity: 1 }, nothing],
    warnings: expect.arrayContaining([naming('500,0,600,64')]) as unknown,
  });
  expect(await index.identify(frame, { boxes: [] })).toMatchObject({ ...nothing, boxes: [] });
  const refusal = failure('CIRCLET_INDEX_INPUT');
  await expect(index.identify(frame, { boxes: [[64, 0, 20, 64]] })).rejects.toThrow(refusal);
  await expect(index.identify({ ...frame, width: 96 }, { boxes })).rejects.toThrow(refusal);
});

it('says that a new index needs a model', async () => {
  await using folder = await temporaryFolder();
  await expect(openIndex(folder.path)).rejects.toThrow(failure('CIRCLET_INDEX_FORMAT', '{ model }'));
});
