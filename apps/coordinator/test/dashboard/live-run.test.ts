import type { FeedMessage } from '@circlet/dashboard';
import { expect, it, vi } from 'vitest';
import { serveLiveRun } from '../support/live-page.ts';

it.each([
  [{ hasTrained: false }, '1 of 2 workers are here'],
  [{ hasTrained: true }, ''],
  [{ hasTrained: true, tooFewSinceMs: 0 }, '1 of 2 workers are here'],
])('counts the workers only while the run waits for more: %o', async (facts, text) => {
  await using run = await serveLiveRun({ numWorkers: 2 });
  const { state } = run.membership;
  const forming = { ...state, phase: 'forming' as const, members: state.members.slice(1), ...facts };
  vi.spyOn(run.membership, 'state', 'get').mockReturnValue(forming);
  const told: string[] = [];
  using _reader = run.live.feed.subscribe((json) => told.push(json));
  expect(JSON.parse(told[0]!) as FeedMessage).toMatchObject({ state: { status: { text } } });
});
