import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it } from 'vitest';
import { type ImageIndex, openIndex } from '../src/index.ts';
import { range, vectorModel, view, views } from './support/inputs.ts';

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
