import { linkSync, mkdtempSync, readdirSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { checkpointName, type JsonValue, writeCheckpoint } from '@circlet/checkpoint';
import { UNVERIFIED_FILE } from '@circlet/checkpoint/internal';
import { makeRoomAt } from '@circlet/common/internal/files';
import { naming } from '@circlet/testing/matchers';
import { parseStoredRecipe } from '@circlet/recipe';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { makeRoomIn } from '../src/cluster/run-folder/make-room.ts';

let run = '';
beforeEach(() => (run = mkdtempSync(join(tmpdir(), 'circlet-room-'))));
afterEach(() => rmSync(run, { recursive: true }));

interface Saved {
  readonly more?: string;
  readonly progress?: (step: number) => Readonly<Record<string, JsonValue>>;
  readonly spoil?: () => void;
}

const pathOf = (step: number, file = '') => join(run, 'checkpoints', checkpointName(step), file);
const moveTo = (step: number, name: string) => renameSync(pathOf(step), join(run, 'checkpoints', name));
const WITH_BEST = 'validation: { bestCheckpoint: true }';
const bestOf = (steps: readonly number[]) => (step: number) => ({
  best: { step: steps.findLast((best) => best <= step) ?? 0 },
});

const RECIPE = `name: test
model: { backbone: iresnet, inputShape: [16, 16, 1] }
losses: [{ kind: pair-circle, gamma: 80, margin: 0.4 }]
data: { sampler: { P: 2, K: 2 } }
batch: { global: 4 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 9
`;

async function save(step: number, { more = '', progress }: Saved = {}) {
  const metadata = { progress: { position: step, ...progress?.(step) } };
  const state = { step, epoch: step / 3, recipe: RECIPE + more, sampler: null, random: null, metadata };
  await writeCheckpoint(join(run, 'checkpoints'), { ...state, model: new Map(), optimizer: new Map() });
}

const steps = () =>
  readdirSync(join(run, 'checkpoints'))
    .flatMap((name) => /\d+/.exec(name)?.map(Number) ?? [])
    .sort((a, b) => a - b);
/** Writes more than a checkpoint has freed. */
const useRoom = () => writeFileSync(join(run, 'draft'), Buffer.alloc(10_000), { flag: 'a' });

// An epoch has three steps.
it.each<[string, Saved, number[]]>([
  ['the newest', {}, [6]],
  ['the permanent ones', { more: 'checkpoints: { keepEverySteps: 4, keepEveryEpochs: 1 }' }, [3, 4, 6]],
  [
    'the ends of epochs after a change of the batch size',
    { more: 'checkpoints: { keepEveryEpochs: 1 }', progress: () => ({ clock: { stepOffset: 1 } }) },
    [2, 5, 6],
  ],
  ['one with a person’s file', { spoil: () => writeFileSync(pathOf(2, 'model.onnx'), 'mine') }, [2, 6]],
  ['those that a resume has spared', { progress: () => ({ sparedSteps: [2] }) }, [2, 6]],
  ['the best', { more: WITH_BEST, progress: bestOf([1, 3]) }, [3, 6]],
  [
    'the previous best, if the best is missing',
    { more: WITH_BEST, progress: bestOf([1, 2, 4]), spoil: () => rmSync(pathOf(4), { recursive: true }) },
    [2, 6],
  ],
  [
    'no best that the recipe does not keep',
    { more: 'validation: { bestCheckpoint: false }', progress: bestOf([3]) },
    [6],
  ],
  [
    'the one before a checkpoint that has not been read back',
    { spoil: () => writeFileSync(join(run, 'checkpoints', UNVERIFIED_FILE), '') },
    [5, 6],
  ],
  ['the newest complete one', { spoil: () => truncateSync(pathOf(6, 'model.safetensors'), 1) }, [5]],
  ['the newest with all its files', { spoil: () => rmSync(pathOf(6, 'model.safetensors')) }, [5]],
  ['the newest whose state is intact', { spoil: () => writeFileSync(pathOf(6, 'state.json'), '{"form') }, [5]],
  ['the newest, if nothing names the latest', { spoil: () => rmSync(join(run, 'checkpoints/latest')) }, [6]],
  [
    'none from before the first validation, if the best is missing',
    {
      more: WITH_BEST,
      progress: (step) => (step < 3 ? {} : { best: { step: 4 } }),
      spoil: () => rmSync(pathOf(4), { recursive: true }),
    },
    [6],
  ],
  [
    'no best of a future that the run has gone back from',
    {
      more: WITH_BEST,
      progress: bestOf([1, 4]),
      spoil: () => writeFileSync(join(run, 'checkpoints/latest'), checkpointName(2)),
    },
    [1, 2, 6],
  ],
  [
    'what a resume or a user has set aside',
    {
      spoil: () => {
        moveTo(1, 'step-000001.unreadable-7');
        return moveTo(2, 'kept-step-000002');
      },
    },
    [1, 2, 6],
  ],
  [
    'the newest of a run beyond a million steps',
    {
      spoil: () => {
        rmSync(join(run, 'checkpoints/latest'));
        moveTo(5, 'step-999999');
        return moveTo(6, 'step-1000000');
      },
    },
    [1_000_000],
  ],
  [
    'all, if none is complete',
    { spoil: () => [1, 2, 3, 4, 5, 6].forEach((step) => rmSync(pathOf(step, 'model.safetensors'))) },
    [1, 2, 3, 4, 5, 6],
  ],
  [
    'the one that the run has gone back to',
    { spoil: () => writeFileSync(join(run, 'checkpoints/latest'), checkpointName(2)) },
    [2, 6],
  ],
  [
    'all, if a later release has written the newest',
    { spoil: () => writeFileSync(pathOf(6, 'state.json'), '{"format":99}') },
    [1, 2, 3, 4, 5, 6],
  ],
])('a full disk costs the oldest checkpoints first, and leaves %s', async (_what, saved, left) => {
  for (let step = 1; step <= 6; step++) await save(step, saved);
  saved.spoil?.();
  const removed = steps().filter((step) => !left.includes(step));
  const warnings: string[] = [];
  using _room = makeRoomIn(run, (text) => warnings.push(text));
  while (makeRoomAt(run) === true) useRoom();
  expect(steps()).toEqual(left);
  expect(warnings).toEqual(removed.map((step) => naming(checkpointName(step))));
});

describe('a removal', () => {
  beforeEach(async () => {
    for (let step = 1; step <= 6; step++) await save(step);
    vi.useFakeTimers({ toFake: ['performance'] });
  });
  afterEach(() => void vi.useRealTimers());

  it('is awaited, and not repeated, while its room is late', () => {
    using _room = makeRoomIn(run, () => undefined);
    for (let second = 0; second < 25; second++) {
      expect([makeRoomAt(run), makeRoomAt(run, 'catches up')]).toEqual([true, false]);
      vi.advanceTimersByTime(1_000);
    }
    expect(steps()).toEqual([2, 3, 4, 5, 6]);
  });

  it('is the last one if no room comes, until the run has saved again', async () => {
    const warn = vi.fn();
    using _room = makeRoomIn(run, warn);
    expect(makeRoomAt(run)).toBe(true);
    for (let attempt = 0; attempt < 3; attempt++) {
      vi.advanceTimersByTime(300_000);
      expect(makeRoomAt(run)).toBe(false);
    }
    expect([steps(), warn.mock.calls.slice(1)]).toEqual([[2, 3, 4, 5, 6], [[naming('no more')]]]);
    await save(7);
    rmSync(pathOf(2), { recursive: true });
    expect([makeRoomAt(run), steps()]).toEqual([true, [4, 5, 6, 7]]);
  });

  it('spares what a restart has made permanent, and prefers what no other run shares', () => {
    linkSync(pathOf(1, 'model.safetensors'), join(run, 'shared'));
    using _room = makeRoomIn(run, () => undefined, parseStoredRecipe(`${RECIPE}checkpoints: { keepEverySteps: 2 }`));
    expect([makeRoomAt(run), steps()]).toEqual([true, [1, 2, 4, 5, 6]]);
  });
});
