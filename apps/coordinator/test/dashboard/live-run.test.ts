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

it.each([
  ['unseen', [0.5, 0.75], 0.25],
  ['validation', [0.5], null],
])('draws only scores of the same images beside a curve of the %s ones', async (watched, recallAt1, rawPixels) => {
  await using run = await serveLiveRun({ numWorkers: 1 });
  const says = (what: string, step: number, value: number): void =>
    run.says('w0', 'evaluation', {
      what,
      step,
      scores: [{ name: 'recallAt1', value, margin: 0 }],
      conventions: [],
      numImages: 9,
      numClasses: 3,
    });
  says(watched, 2, 0.5);
  says('unseen', 4, 0.75);
  says('raw-pixels', 4, 0.25);
  const told: string[] = [];
  using _reader = run.live.feed.subscribe((json) => told.push(json));
  expect(JSON.parse(told[0]!)).toMatchObject({ state: { scores: { columns: { recallAt1 } }, rawPixels } });
});
