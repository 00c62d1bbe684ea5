import { expect, it } from 'vitest';
import { temporaryPlace } from './support/place.ts';
import { launchThree, LINEAR, loseTwo } from './support/shares.ts';

it('divides the batch anew after a loss, and returns to the planned micro-batches if the model fails on a share', async () => {
  using place = temporaryPlace();
  await using program = launchThree(place, [14], [LINEAR]);
  expect(await loseTwo(program)).toEqual(['worker lost', 'worker lost', 'micro-batches fixed']);
});
