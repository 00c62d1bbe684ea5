import { expect, it, vi } from 'vitest';
import type { BackgroundSaves } from '../src/checkpoint/background-saves.ts';
import { generationCheckpoints } from '../src/checkpoint/checkpoints.ts';
import { dueStep, noteBegun, noteLost } from '../src/checkpoint/owed-checkpoints.ts';
import { timedRequests } from '../src/checkpoint/timed-requests.ts';
import { initialProgress, type Progress } from '../src/loop/progress.ts';
import { idleSaves } from './support/idle-saves.ts';

const NEVER = new Promise<never>(() => undefined);

function begin(saves: BackgroundSaves, uploaded: Promise<object>, gathering: object | null = null): void {
  saves.begin(gathering as never, {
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
  expect([saves.ageMs, saves.isLost(40)]).toEqual([0, false]);
  await saves.settled();
  expect(onMissed).toHaveBeenCalledWith(40, true, expect.stringMatching(reason));
  expect([saves.ageMs, saves.isLost(40), saves.isReady]).toEqual([1_000, isLost, false]);
  clock.nowMs = 6_000;
  expect(saves.isReady).toBe(true);
});

it('begins no checkpoint while the former rank 0 writes, and owes that one only if it was not saved', async () => {
  const folder = { isBusy: true, savedStep: 0 };
  const [onMissed, onProgress] = [vi.fn(), vi.fn()];
  const saves = idleSaves({ folder: () => folder, onMissed, onProgress });
  expect([await saves.mayBegin(5), saves.isReady, saves.isLost(4)]).toEqual([false, false, false]);
  expect(onMissed).toHaveBeenCalledWith(5, false, expect.stringContaining('former rank 0'));
  expect(onProgress).toHaveBeenCalled();
  folder.isBusy = false;
  expect([await saves.mayBegin(5), saves.isLost(4)]).toEqual([true, true]);
  folder.savedStep = 4;
  expect(saves.isLost(4)).toBe(false);
});

it.each([
  [0.9, 0],
  [1, 40],
])('reports a write with %f of its rows as that of step %i', (fraction, writingStep) => {
  const saves = idleSaves();
  begin(saves, NEVER, { fraction });
  expect(saves.writingStep).toBe(writingStep);
});

it('counts a wait for a checkpoint as progress only while its rows arrive', async () => {
  const [onProgress, gathering] = [vi.fn(), { hasEnded: false, fraction: 0 }];
  const saves = idleSaves({ onProgress });
  begin(saves, NEVER, gathering);
  await saves.waitBriefly('idle');
  expect(onProgress).not.toHaveBeenCalled();
  const waiting = saves.waitBriefly('idle');
  gathering.fraction = 0.5;
  await waiting;
  expect(onProgress).toHaveBeenCalledOnce();
});

it('does not take a saved checkpoint for a later one of its step', async () => {
  const saves = idleSaves();
  begin(saves, Promise.resolve({}));
  await saves.settled();
  expect(saves.mayBeLost(40)).toBe(false);
  saves.begin(/* gathering */ null, /* write */ null);
  expect(saves.mayBeLost(40)).toBe(true);
});

it("waits for a former writer's checkpoint only on rank 0, and only until the generation ends", async () => {
  const [saves, ended] = [idleSaves({ folder: () => ({ isBusy: true, savedStep: 0 }) }), new AbortController()];
  const parts = { recipe: { checkpoints: {} }, data: { sampler: {} }, saves, ended: ended.signal };
  const finish = (rank: number) => generationCheckpoints({ ...parts, group: { rank } } as never).finish();
  const waiting = finish(0);
  await finish(1);
  ended.abort(new Error('dissolved'));
  await expect(waiting).rejects.toThrow('dissolved');
});

function afterBestAt(step: number, progress: Progress = initialProgress()): Progress {
  Object.assign(progress, { best: { step, score: step }, lastValidatedStep: 9, lastFollowedUpStep: 9 });
  noteBegun(progress, step, /* isPermanent */ false);
  return progress;
}

it('returns to the last saved best validation, however many checkpoints are lost in a row', () => {
  const progress = afterBestAt(2);
  for (const step of [4, 6]) {
    noteLost(afterBestAt(step, progress), 9, /* keepsBest */ true);
    expect(progress).toMatchObject({ best: { step: 2 }, isValidationOwed: true, lastValidatedStep: 8 });
    expect([progress.lastFollowedUpStep, progress.owedCheckpoint, dueStep(progress, 9, true)]).toEqual([
      8,
      'ordinary',
      9,
    ]);
  }
});

it.each([
  ['its weights are still there', 4, true],
  ['the recipe keeps no best checkpoint', 9, false],
])('keeps the best validation of a lost checkpoint if %s', (_when, step, keepsBest) => {
  const progress = afterBestAt(4);
  noteLost(progress, step, keepsBest);
  expect(progress).toMatchObject({ best: { step: 4 }, isValidationOwed: false });
});

it('keeps a later best validation than that of the lost checkpoint', () => {
  const progress = { ...afterBestAt(4), best: { step: 9, score: 9 } };
  noteLost(progress, 9, /* keepsBest */ true);
  expect(progress).toMatchObject({ best: { step: 9 }, isValidationOwed: false });
});

it('passes on that a lost checkpoint was permanent, until one is saved', () => {
  const progress = initialProgress();
  noteBegun(progress, 4, /* isPermanent */ true);
  for (const step of [5, 6]) {
    noteLost(progress, step, /* keepsBest */ true);
    noteBegun(progress, step, /* isPermanent */ false);
  }
  noteBegun(progress, 7, /* isPermanent */ false);
  expect([progress.sparedSteps, dueStep(progress, 9, true)]).toEqual([[5, 6], 7]);
  // The checkpoint of a replicated head needs only its writer, so it keeps no spare out.
  expect(dueStep(progress, 9, /* hasShard */ false)).toBe(0);
  expect(dueStep({ ...progress, isValidationPostponed: true }, 9, true)).toBe(9);
});

/** Returns the requests of a rank whose coordinator wants newcomers to enter. */
function growing(changed: Partial<Parameters<typeof timedRequests>[0]> = {}, isAsked = false) {
  const parts = {
    trainer: { step: 6 },
    progress: initialProgress(),
    saves: { ageMs: 0, isReady: true, isFetching: false, isLost: (): boolean => false },
  };
  const read = timedRequests({
    ...parts,
    recipe: { checkpoints: {} } as never,
    rank: 0,
    isScheduled: () => false,
    hasLeaver: () => false,
    readRequests: () => ({ stop: false, regroup: true, save: isAsked }),
    ...changed,
  });
  return { ...parts, read };
}

it.each([
  ['is asked for', {}, true],
  ['is scheduled', { isScheduled: () => true }, false],
])('lets a newcomer wait for one checkpoint that %s, and not for the next', (_why, changed, isAsked) => {
  const { read, trainer, progress, saves } = growing(changed, isAsked);
  expect(read().regroup).toBe(false);
  noteBegun(progress, ++trainer.step, /* isPermanent */ false);
  saves.isFetching = true;
  expect(read().regroup).toBe(false);
  noteBegun(progress, ++trainer.step, /* isPermanent */ false);
  expect(read().regroup).toBe(true);
});

it('lets a newcomer wait for a checkpoint that is lost or owed, and asks for it when it can begin', () => {
  const { read, progress, saves } = growing();
  noteBegun(progress, 4, /* isPermanent */ false);
  expect(read()).toMatchObject({ save: false, regroup: true });
  saves.isLost = () => true;
  expect(read()).toMatchObject({ save: true, regroup: false });
  noteLost(progress, 6, /* keepsBest */ true);
  saves.isReady = false;
  expect(read()).toMatchObject({ save: false, regroup: false });
});

it.each([
  ['a newcomer only on rank 0', { rank: 1 }, false],
  ['a leaver on every rank, whatever is due', { rank: 1, hasLeaver: () => true, isScheduled: () => true }, true],
])('regroups for %s', (_whom, changed, regroup) => {
  expect(growing(changed).read().regroup).toBe(regroup);
});
