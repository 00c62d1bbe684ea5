import { expect, it } from 'vitest';
import { initialState, withFixedSize } from '../src/simulation.ts';
import { settingsOf } from './support/membership-events.ts';

it('understands the released name of a sharded head', () => {
  const released = { ...settingsOf(2), hasFixedSize: false };
  const sharded = withFixedSize(released, 2);
  expect(
    [released, { ...released, hasFixedSize: true }, sharded].map((each) => initialState(each).settings),
  ).toMatchObject([
    { hasShardedHead: false, hasFixedSize: false },
    { hasShardedHead: true, hasFixedSize: true },
    { hasShardedHead: true, hasFixedSize: true, minWorkers: 2 },
  ]);
});
