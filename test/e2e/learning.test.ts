import { firstInTest } from '@circlet/testing/cases';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { CLEAR_LEAD, RATE_OF_ZERO, recallAfter, writeHiddenPatterns } from './support/learning.ts';
import { temporaryPlace } from './support/place.ts';

const place = temporaryPlace();
const data = `--data=${writeHiddenPatterns(`${place.path}/patterns`)}`;
let trained = { model: NaN, pixels: NaN };
beforeAll(async () => void (trained = await recallAfter(place, [data, '--workers=2'])));
afterAll(() => place[Symbol.dispose]());

const BASELINES = {
  'raw pixels': () => Promise.resolve(trained.pixels),
  // It takes some steps too, so that its batch norms get their running statistics.
  'the untrained network': async () =>
    (await recallAfter(place, [data, '--workers=1', '--steps=30', RATE_OF_ZERO])).model,
};

it.each(firstInTest(1, Object.entries(BASELINES)))(
  'two workers clearly beat %s, on classes that they have not seen',
  async (_name, recall) => {
    expect(trained.model).toBeGreaterThan((await recall()) + CLEAR_LEAD);
  },
);
