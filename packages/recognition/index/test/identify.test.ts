import { runInNewContext } from 'node:vm';
import type { Threshold } from '@circlet/common/threshold';
import { temporaryFolder } from '@circlet/testing/folders';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { openIndex } from '../src/index.ts';
import { photo, pixelModel, range, vectorModel, view, views } from './support/inputs.ts';

it('measures again only after a tenth of the items have changed, and says what the model was trained on', async () => {
  await using folder = await temporaryFolder();
  let numMeasurements = 0;
  const trainedLabels = (): Promise<string[]> => Promise.resolve(range(0, ++numMeasurements).map(String));
  const options = { model: { ...vectorModel(16), trainedLabels } };
  await using index = await openIndex(folder.path, options);
  await index.addAll(views(16, range(0, 50), 2));
  for (const item of views(16, range(50, 64), 1)) {
    await index.identify(view(16, 0, 0));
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
