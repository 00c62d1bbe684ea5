import { expect, it } from 'vitest';
import { serveLiveRun } from '../support/live-page.ts';

it('requests traces only while the dashboard is open', async () => {
  await using run = await serveLiveRun();
  const asked = (): string[] => run.sent.filter(([, kind]) => kind === 'timelineWanted').map(([to]) => to);
  for (let step = 0; step < 10; step++) run.trains(step);
  run.live.tick();
  expect(asked()).toEqual([]);
  run.isWatched();
  run.live.tick();
  expect(asked()).toEqual(['w0', 'w1']);
});
