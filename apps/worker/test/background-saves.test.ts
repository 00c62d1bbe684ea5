import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { BackgroundSaves } from '../src/checkpoint/background-saves.ts';
import { initialProgress } from '../src/loop/progress.ts';
import { checkpointEvents } from '../src/telemetry/checkpoint-events.ts';
import { fakeTrainer } from './support/fake-trainer.ts';
import { idleSaves } from './support/idle-saves.ts';
import { savingOf } from './support/saving.ts';

const NEVER = new Promise<never>(() => undefined);

function begin(saves: BackgroundSaves, uploaded: Promise<object>, gathering: object | null = null): void {
  saves.begin((gathering && Object.assign(gathering, { ended: NEVER })) as never, {
    step: 40,
    isLast: false,
    onDisk: NEVER,
    uploaded: uploaded as never,
    cancel: vi.fn(),
  });
}

it.each([
  ['a broken connection', new Error('the connection to rank 1 was lost'), /step 40 did not get.*rank 1/, true],
  ['the disk', null, /no room/, false],
])('owes a checkpoint that %s has ended only if the disk is sound', async (_what, failure, reason, isLost) => {
  const clock = { nowMs: 0 };
  const onMissed = vi.fn();
  const saves = idleSaves({ nowMs: () => clock.nowMs, onMissed });
  clock.nowMs = 1_000;
  begin(saves, Promise.reject(new Error('no room')), { failure, fraction: 0 });
  expect([saves.ageMs, saves.factsOf(40).isLost]).toEqual([0, false]);
  await saves.delivered();
  expect(onMissed).toHaveBeenCalledWith(40, true, expect.stringMatching(reason));
  expect([saves.ageMs, saves.factsOf(40)]).toMatchObject([1_000, { isLost, isBackingOff: true }]);
  clock.nowMs = 6_000;
  expect(saves.factsOf(40).isBackingOff).toBe(false);
});

it('doubles its pause after each failure up to 320 s, and begins anew after a success', async () => {
  const pauses: number[] = [];
  const onMissed = (...[, , reason]: unknown[]) => pauses.push(Number(/after (\d+) s/.exec(String(reason))?.[1]));
  const saves = idleSaves({ onMissed });
  for (let attempt = 0; attempt < 10; attempt++) {
    begin(saves, attempt === 8 ? Promise.resolve({}) : Promise.reject(new Error('no room')));
    await saves.delivered();
    expect(saves.factsOf(40).isBackingOff).toBe(attempt !== 8);
  }
  expect(pauses).toEqual([5, 10, 20, 40, 80, 160, 320, 320, 5]);
});

it('frees its copy of the rows when the next checkpoint begins', () => {
  const [saves, gathering] = [idleSaves(), { end: vi.fn() }];
  begin(saves, NEVER, gathering);
  expect(gathering.end).not.toHaveBeenCalled();
  begin(saves, NEVER);
  expect(gathering.end).toHaveBeenCalledOnce();
});

it.each([
  ['lacks rows', false, 1],
  ['has all its rows', true, 0],
])(
  'frees the rows and cancels the write only of a dropped checkpoint that lacks rows: it %s',
  (_what, hasEnded, times) => {
    const [saves, end, cancel] = [idleSaves(), vi.fn(), vi.fn()];
    saves.begin({ hasEnded, end, ended: NEVER } as never, { step: 1, onDisk: NEVER, uploaded: NEVER, cancel } as never);
    saves.drop();
    expect([end.mock.calls.length, cancel.mock.calls.length]).toEqual([times, times]);
  },
);

it('tells the coordinator how long a checkpoint took, by which a stop limits its wait for a leaver', async () => {
  const [clock, send] = [{ nowMs: 1_000 }, vi.fn()];
  const events = checkpointEvents({ send } as never, { checkpoint: vi.fn() } as never);
  const saves = idleSaves({
    nowMs: () => clock.nowMs,
    onSaved: ({ step, path }, seconds) => Promise.resolve(events.saved(step, path, seconds)),
  });
  begin(saves, Promise.resolve({ step: 40, path: 'step-000040' }));
  clock.nowMs = 13_000;
  await saves.delivered();
  expect(send.mock.calls).toEqual([['checkpointSaved', { step: 40, path: 'step-000040', seconds: 12 }]]);
});

it.each([
  [0.9, 0],
  [1, 40],
])('reports a write with %f of its rows as that of step %i', (fraction, writingStep) => {
  const saves = idleSaves();
  begin(saves, NEVER, { fraction });
  expect(saves.writingStep).toBe(writingStep);
});

it('reports no write whose outcome the coordinator has heard, although old checkpoints are still being removed', async () => {
  const onSaved = vi.fn(() => NEVER);
  const saves = idleSaves({ onSaved });
  begin(saves, Promise.resolve({}));
  await expect.poll(() => onSaved).toHaveBeenCalled();
  expect([saves.stage, saves.writingStep]).toEqual(['writing', 0]);
});

it.each([
  ['no rows arrive', false, 0, 0],
  ['rows arrive', false, 0.5, 1],
  ['the former rank 0 writes', true, 0, 1],
])('counts a wait as progress only if others work, when %s', async (_when, isBusy, fraction, times) => {
  const [onProgress, gathering] = [vi.fn(), { fraction: 0 }];
  const saves = idleSaves({ onProgress, folder: () => ({ isBusy, savedStep: 0 }) });
  begin(saves, NEVER, gathering);
  const waiting = saves.nextChange();
  gathering.fraction = fraction;
  await waiting;
  expect(onProgress).toHaveBeenCalledTimes(times);
});

it.each(['rows', 'onDisk', 'uploaded'] as const)('ends a wait without a timer, once it has %s', async (event) => {
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const saves = idleSaves();
  const { rows, ...write } = { rows: NEVER, onDisk: NEVER, uploaded: NEVER, [event]: Promise.resolve({}) };
  saves.begin({ ended: rows } as never, { step: 1, ...write } as never);
  expect(await Promise.race([saves.nextChange(), nextTurn('still waiting')])).toBeUndefined();
});

it('does not take a saved checkpoint for a later one of its step', async () => {
  const saves = idleSaves();
  begin(saves, Promise.resolve({}));
  await saves.delivered();
  expect(saves.factsOf(40).isLost).toBe(false);
  saves.begin(/* gathering */ null, /* write */ null);
  expect(saves.factsOf(40).isLost).toBe(true);
});

it("waits for a former writer's checkpoint only on rank 0, and only until the generation ends", async () => {
  const [saves, ended] = [idleSaves({ folder: () => ({ isBusy: true, savedStep: 0 }) }), new AbortController()];
  const parts = { trainer: fakeTrainer(), progress: initialProgress(), saves, ended: ended.signal };
  const finish = (rank: number) => savingOf({ ...parts, group: { rank } as never }).finish();
  const waiting = finish(0);
  await finish(1);
  ended.abort(new Error('dissolved'));
  await expect(waiting).rejects.toThrow('dissolved');
});

it("takes a former writer's checkpoint to be past half only for half its usual time", () => {
  const saves = idleSaves({ folder: () => ({ isBusy: true, savedStep: 0, saveSeconds: 10 }) });
  expect([4_999, 5_000].map((waitedMs) => saves.factsOf(40, waitedMs).mayBePastHalf)).toEqual([true, false]);
});
