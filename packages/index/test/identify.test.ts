import type { Threshold } from '@circlet/common/threshold';
import { expect, it } from 'vitest';
import { temporaryFolder } from '../../../vitest.folders.ts';
import { naming } from '../../../vitest.matchers.ts';
import { type ImageIndex, openIndex } from '../src/index.ts';
import { photo, pixelModel, range, vectorModel, view, views } from './support/inputs.ts';

async function fractionWrong(
  index: ImageIndex,
  things: number[],
  labelOf: (thing: number) => string | null,
): Promise<number> {
  const options = { falseIdentificationRate: 0.1, k: 1 };
  const answers = await Promise.all(things.map((thing) => index.identify(view(16, thing, 99), options)));
  return answers.filter(({ label }, at) => label !== labelOf(things[at] as number)).length / things.length;
}

it('raises its threshold as the index grows, so that both stated rates hold', async () => {
  await using folder = await temporaryFolder();
  await using index = await openIndex(folder.path, { model: vectorModel(16) });
  const thresholds: number[] = [];
  for (const [begin, end] of [
    [0, 100],
    [100, 600],
  ] as const) {
    await index.addAll(views(16, range(begin, end), 3));
    const stated = await index.identify(view(16, 0, 0), { falseIdentificationRate: 0.1 });
    thresholds.push(stated.threshold);
    expect(await fractionWrong(index, range(5000, 5400), () => null)).toBeCloseTo(0.1, 1);
    // Leaving one photo out is a little harder than a new photo.
    expect(await fractionWrong(index, range(0, end), (thing) => `thing ${thing}`)).toBeLessThan(
      stated.missRate as number,
    );
  }
  expect(thresholds[1]).toBeGreaterThan(thresholds[0] as number);
});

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
