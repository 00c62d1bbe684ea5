import { expect, it } from 'vitest';
import { CLEAR_LEAD, RATE_OF_ZERO, recallAfter, writeHiddenPatterns } from './support/learning.ts';
import { temporaryPlace } from './support/place.ts';

it('two workers clearly beat the untrained network and raw pixels, on classes that they have not seen', async () => {
  using place = temporaryPlace();
  const data = `--data=${writeHiddenPatterns(`${place.path}/patterns`)}`;
  // The untrained network takes some steps too, so that its batch norms get their running statistics.
  const untrained = await recallAfter(place, [data, '--workers=1', '--steps=30', RATE_OF_ZERO]);
  const trained = await recallAfter(place, [data, '--workers=2']);
  expect(trained.model).toBeGreaterThan(untrained.model + CLEAR_LEAD);
  expect(trained.model).toBeGreaterThan(trained.pixels + CLEAR_LEAD);
});
