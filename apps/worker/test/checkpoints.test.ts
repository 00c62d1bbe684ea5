import { EventEmitter, once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type CheckpointMirror, runFolderClient, runFolderServer } from '@circlet/checkpoint';
import { type Group, memoryGroups } from '@circlet/collective';
import type { Recipe } from '@circlet/recipe';
import { naming } from '@circlet/testing/matchers';
import { readCheckpoint, readCheckpointState, type Trainer } from '@circlet/training';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import {
  type CheckpointDependencies,
  checkpointSaves,
  checkpointSchedule,
  type SavesDependencies,
  sparedOnResume,
} from '../src/checkpoint/checkpoints.ts';
import { isUserError } from '../src/errors.ts';
import { decodeProgress, initialProgress, type Progress } from '../src/loop/progress.ts';
import { fakeTrainer } from './support/fake-trainer.ts';
import { sharedRunFolder } from './support/run-folder.ts';
import { checkpointsOf } from './support/saving.ts';

let folder = '';
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'circlet-worker-'))));
afterEach(() => rmSync(folder, { recursive: true }));

type HeldState = ReturnType<Trainer['hold']>;

const keeping = { everySteps: 2, keep: 2, keepEverySteps: 0, keepEveryEpochs: 0 };
const recipe = { seed: 3, checkpoints: keeping, validation: { bestCheckpoint: true, earlyStop: null } };
const STEPS_PER_EPOCH = 4;

function writer(changed: Partial<CheckpointDependencies & SavesDependencies> = {}) {
  const trainer = fakeTrainer();
  const progress: Progress = initialProgress();
  const saved: string[] = [];
  const missed: { step: number; hasFailed: boolean; reason: string }[] = [];
  const warnings: string[] = [];
  const clock = { nowMs: 0 };
  const whole = {
    trainer,
    recipe: recipe as Recipe,
    stepsPerEpoch: STEPS_PER_EPOCH,
    data: {
      split: { train: { fingerprint: 'f', items: [], classes: [] } },
      sampler: { stepsPerEpoch: STEPS_PER_EPOCH, kind: 'shuffled' },
    } as never,
    arithmetic: [],
    progress,
    group: memoryGroups(1, { generation: 1 })[0] as Group,
    ended: new AbortController().signal,
    runFolder: sharedRunFolder(folder),
    nowMs: () => clock.nowMs,
    onProgress: () => undefined,
    flushLedger: () => Promise.resolve(),
    folder: () => ({ isBusy: false, savedStep: 0 }),
    events: {
      saved: (_step: number, path: string) => saved.push(path),
      missed: (step: number, hasFailed: boolean, reason: string) => missed.push({ step, hasFailed, reason }),
      warn: (text: string) => warnings.push(text),
    },
    ...changed,
  };
  const saves = checkpointSaves(whole);
  /** Of another generation of the same worker. */
  const inGeneration = (ended: AbortSignal) => checkpointsOf({ ...whole, saves, ended });
  const checkpoints = inGeneration(whole.ended);
  const advance = async (steps: number): Promise<void> => {
    for (let i = 0; i < steps; i++) await whole.trainer.apply(await whole.trainer.gradients([]));
    progress.position += steps;
  };
  return { trainer, progress, saves, checkpoints, inGeneration, saved, missed, warnings, clock, advance };
}

/** What takes long to write. */
function readAfter(until: Promise<void>, state: HeldState): HeldState {
  const tensors = [...state.tensors].map(
    ([name, tensor]) => [name, { ...tensor, read: () => until.then(() => tensor.read()) }] as const,
  );
  return { ...state, tensors: new Map(tensors) };
}

const names = (): string[] => readdirSync(join(folder, 'checkpoints')).filter((name) => name.startsWith('step'));

it('a resume spares the permanent checkpoints of its earlier recipe', async () => {
  const permanent = { ...recipe, checkpoints: { ...keeping, keepEverySteps: 2 } } as Recipe;
  const { checkpoints, advance, progress } = writer({ recipe: permanent });
  for (let step = 1; step <= 5; step++) {
    await advance(1);
    await checkpoints.save('asked');
  }
  await checkpoints.finish();
  const saved = { recipe: permanent, epoch: 5 / STEPS_PER_EPOCH, progress };
  const sparedBy = (next: Recipe) => sparedOnResume({ recipe: next, runFolder: sharedRunFolder(folder) }, saved);
  expect([await sparedBy(recipe as Recipe), await sparedBy(permanent)]).toEqual([[2, 4], []]);
});

it('discards the upload of a checkpoint whose snapshot fails', async () => {
  const { answer } = runFolderServer({ runDirectory: folder, resumePath: '' });
  const runFolder = runFolderClient(folder, async (request) => ({ ...(await answer(request)), isShared: false }));
  const beginCheckpoint = vi.spyOn(runFolder, 'beginCheckpoint');
  const { checkpoints, advance } = writer({ runFolder, flushLedger: () => Promise.reject(new Error('dissolved')) });
  await advance(1);
  await expect(checkpoints.save('asked')).rejects.toThrow('dissolved');
  await runFolder.checkpointSteps();
  const { directory } = beginCheckpoint.mock.settledResults[0]?.value as { directory: string };
  expect([existsSync(directory), readdirSync(join(folder, 'checkpoints'))]).toEqual([false, []]);
});

it('has waited long enough for a checkpoint after a second', () => {
  const { saves } = writer();
  expect([999, 1_000].map((waitedMs) => saves.factsOf(undefined, waitedMs).hasWaited)).toEqual([false, true]);
});

it('stops waiting for the coordinator to begin a checkpoint when the generation ends', async () => {
  const ended = new AbortController();
  const runFolder = runFolderClient(folder, () => new Promise(() => ended.abort(new Error('dissolved'))));
  const { checkpoints, advance } = writer({ runFolder, ended: ended.signal });
  await advance(1);
  await expect(checkpoints.save('asked')).rejects.toThrow('dissolved');
});

it('stops waiting for the coordinator to adopt the restored checkpoint when the generation ends', async () => {
  const ended = new AbortController();
  const runFolder = runFolderClient(folder, () => new Promise(() => ended.abort(new Error('dissolved'))));
  const { checkpoints, advance, progress } = writer({ runFolder, ended: ended.signal });
  await advance(1);
  progress.checkpointedStep = 1;
  await expect(checkpoints.save('stopped')).rejects.toThrow('dissolved');
});

it.each([
  ['verification', true],
  ['upload', false],
])('ends the %s of a checkpoint that is cancelled', async (_what, isShared) => {
  const { answer } = runFolderServer({ runDirectory: folder, resumePath: '' });
  const runFolder = runFolderClient(folder, async (request) => ({ ...(await answer(request)), isShared }));
  const { checkpoints, advance, saves } = writer({ runFolder });
  const beginCheckpoint = runFolder.beginCheckpoint.bind(runFolder);
  const begin = vi.spyOn(saves, 'begin');
  runFolder.beginCheckpoint = async (step) => {
    const upload = await beginCheckpoint(step);
    const cancel = (): void => begin.mock.calls[0]?.[1]?.cancel();
    const finish: typeof upload.finish = (written, ...rest) =>
      upload.finish(
        isShared
          ? Promise.resolve()
              .then(cancel)
              .then(() => written)
          : written.finally(cancel),
        ...rest,
      );
    return { ...upload, finish };
  };
  await advance(1);
  await checkpoints.save('asked');
  await checkpoints.finish();
  expect([saves.factsOf(1).failure?.message, names()]).toEqual([naming('aborted'), []]);
});

it.each([
  ['is written', () => Promise.resolve(Float32Array.of(0))],
  ['fails', () => Promise.reject(new Error('the GPU is lost'))],
])('frees the snapshot of a checkpoint that %s', async (_what, read) => {
  const { checkpoints, advance, trainer } = writer();
  const free = vi.fn();
  const tensors = new Map([['weight', { shape: [1], read, [Symbol.dispose]: vi.fn() }]]);
  trainer.hold = () => ({ step: 1, tensors, [Symbol.dispose]: free });
  await advance(1);
  await checkpoints.save('asked');
  await checkpoints.finish();
  expect(free).toHaveBeenCalledOnce();
});

describe('checkpoints', () => {
  it.each([true, false])(
    'writes the last one to the disk during an outage of object storage (shared disk: %s)',
    async (isShared) => {
      const bucket = new EventEmitter();
      const [outage, uploading] = [once(bucket, 'never'), once(bucket, 'upload')];
      const saveCheckpoint = (): Promise<unknown> => {
        bucket.emit('upload');
        return outage;
      };
      const mirror = { url: 's3://bucket/run', saveCheckpoint } as unknown as CheckpointMirror;
      const { answer } = runFolderServer({ runDirectory: folder, resumePath: '', mirror });
      const runFolder = runFolderClient(folder, async (request) => ({ ...(await answer(request)), isShared }));
      const { checkpoints, advance, missed } = writer({ runFolder });
      await advance(1);
      await checkpoints.save('due');
      await uploading;
      await advance(1);
      const last = checkpoints.save('stopped').catch((error: unknown) => error);
      await expect.poll(names, { timeout: 60_000 }).toContain('step-000002');
      bucket.emit('error', Object.assign(new Error('no answer'), { code: 'CIRCLET_STORAGE_UNAVAILABLE' }));
      expect(await last).toMatchObject({ code: 'CIRCLET_CHECKPOINT_WRITE' });
      expect(isUserError(await last)).toBe(false);
      expect(missed.map(({ step }) => step)).toEqual([1, 2]);
    },
  );

  it.each([
    ['intact', 'stopped', ['step-000003', 'step-000004']],
    ['damaged', 'CIRCLET_CHECKPOINT_WRITE', ['step-000002', 'step-000003']],
  ])("reports a stop's checkpoint before it reads it back, and prunes only after: %s", async (state, outcome, kept) => {
    const saved = (step: number, path: string): void => {
      if (step === 4 && state === 'damaged') writeFileSync(join(path, 'model.safetensors'), 'x', { flag: 'r+' });
    };
    const missed = vi.fn();
    const { checkpoints, advance } = writer({ events: { saved, missed, warn: () => undefined } });
    for (let step = 1; step < 4; step++) {
      await advance(1);
      await checkpoints.save('asked');
    }
    await advance(1);
    const ended = await checkpoints.save('stopped').then(
      () => 'stopped',
      ({ code }: NodeJS.ErrnoException) => code,
    );
    expect([ended, names().toSorted()]).toEqual([outcome, kept]);
    // The coordinator must hear that it is withdrawn.
    expect(missed.mock.calls).toEqual(state === 'damaged' ? [[4, true, expect.any(String)]] : []);
  });

  it("keeps the newest and the best checkpoint, each with the loop's progress", async () => {
    const { progress, checkpoints, saved, advance } = writer();
    for (let i = 1; i <= 4; i++) {
      await advance(1);
      if (i === 1) progress.best = { step: 1, score: 0.5 };
      await checkpoints.save('due');
      await checkpoints.finish();
    }
    expect(names().toSorted()).toEqual(['step-000001', 'step-000003', 'step-000004']);
    const state = await readCheckpointState(saved.at(-1) ?? '');
    expect(state).toMatchObject({ step: 4, epoch: 1, random: { seed: 3, position: 4 } });
    const best = { step: 1, score: 0.5 };
    expect(decodeProgress(state.metadata['progress'], 4)).toEqual({
      ...{ ...initialProgress(), position: 4, best, checkpointedBest: best },
      ...{ validatedStep: 4, checkpointedStep: 4 },
    });
  });

  it('keeps the best checkpoint until a better one is saved, and one that has failed its verification', async () => {
    const run = writer({ recipe: { ...recipe, checkpoints: { ...keeping, keep: 1 } } as Recipe });
    Object.assign(run.progress, { best: { step: 2, score: 0.5 }, sparedSteps: [1] });
    for (let step = 1; step <= 3; step++) {
      await run.advance(1);
      await run.checkpoints.save('asked');
    }
    // A validation finds a better step while the checkpoint of step 3 is still being written.
    run.progress.best = { step: 4, score: 0.6 };
    await run.checkpoints.finish();
    expect(names().toSorted()).toEqual(['step-000001', 'step-000002', 'step-000003']);
    await run.advance(1);
    await run.checkpoints.save('asked');
    await run.checkpoints.finish();
    expect(names().toSorted()).toEqual(['step-000001', 'step-000004']);
  });

  it('keeps only the previous best checkpoint if a better one, found during a write, cannot be written', async () => {
    let failsAt = 0;
    const real = sharedRunFolder(folder);
    const beginCheckpoint: typeof real.beginCheckpoint = async (step) => {
      const upload = await real.beginCheckpoint(step);
      return step === failsAt ? { ...upload, directory: join(folder, 'obstacle') } : upload;
    };
    writeFileSync(join(folder, 'obstacle'), '');
    const keepingOne = { ...recipe, checkpoints: { ...keeping, keep: 1 } } as Recipe;
    const { checkpoints, advance, progress } = writer({ recipe: keepingOne, runFolder: { ...real, beginCheckpoint } });
    for (let step = 1; step <= 4; step++) {
      await advance(1);
      if (step === 1) progress.best = { step, score: 0.5 };
      await checkpoints.save('asked');
      if (step !== 2) continue;
      progress.best = { step: 3, score: 0.6 };
      failsAt = 3;
    }
    await checkpoints.finish();
    expect(names().toSorted()).toEqual(['step-000001', 'step-000004']);
  });

  it('removes no checkpoint while it is cut off from the coordinator, which has not heard of the new one', async () => {
    const { answer } = runFolderServer({ runDirectory: folder, resumePath: '' });
    let isCutOff = false;
    const runFolder = runFolderClient(folder, (request) =>
      isCutOff ? Promise.reject(new Error('cut off')) : answer(request),
    );
    const { checkpoints, advance } = writer({
      recipe: { ...recipe, checkpoints: { ...keeping, keep: 1 } } as Recipe,
      runFolder,
    });
    for (isCutOff of [false, true]) {
      await advance(1);
      await checkpoints.save('asked');
      await checkpoints.finish();
    }
    expect(names().toSorted()).toEqual(['step-000001', 'step-000002']);
  });

  it('keeps the previous best checkpoint if rank 0 has died while it wrote a better one', async () => {
    const keepingOne = { recipe: { ...recipe, checkpoints: { ...keeping, keep: 1 } } as Recipe };
    const [dead, successor] = [writer(keepingOne), writer(keepingOne)];
    const save = async (run: typeof dead, step: number, bestStep: number): Promise<string[]> => {
      await run.advance(step - run.trainer.step);
      run.progress.best = { step: bestStep, score: bestStep / 10 };
      await run.checkpoints.save('asked');
      await run.checkpoints.finish();
      return names().toSorted();
    };
    await save(dead, 1, 1);
    await save(successor, 3, 2);
    expect(await save(successor, 4, 2)).toEqual(['step-000001', 'step-000004']);
    expect(await save(successor, 5, 5)).toEqual(['step-000005']);
  });

  it('leaves the checkpoint as it is if the run stops at the step that it was restored from', async () => {
    const { progress, checkpoints, saved, advance } = writer();
    await advance(2);
    await checkpoints.save('stopped');
    Object.assign(progress, { begunCheckpoint: null, position: 5 });
    await checkpoints.save('stopped');
    expect(saved).toHaveLength(1);
    expect((await readCheckpointState(saved[0] ?? '')).random).toMatchObject({ position: 2 });
  });

  it('saves and never deletes the checkpoints of every n-th step or epoch', async () => {
    const checkpoints = { everySteps: 5, keep: 1, keepEverySteps: 3, keepEveryEpochs: 2 };
    const run = writer({ recipe: { ...recipe, checkpoints } as Recipe });
    const { isDue, isPermanent } = checkpointSchedule(checkpoints, STEPS_PER_EPOCH, run.progress);
    const due = Array.from({ length: 21 }, (_, step) => step).filter((step) => isDue(step) || isPermanent(step));
    expect(due).toEqual([3, 5, 6, 8, 9, 10, 12, 15, 16, 18, 20]);
    for (let step = 1; step <= 11; step++) {
      await run.advance(1);
      if (!due.includes(step)) continue;
      await run.checkpoints.save('due');
      await run.checkpoints.finish();
    }
    expect(names().toSorted()).toEqual(['step-000003', 'step-000006', 'step-000008', 'step-000009', 'step-000010']);
  });

  it('saves after every epoch when the recipe gives no interval in steps', () => {
    const { isDue } = checkpointSchedule({ ...keeping, everySteps: 0 }, STEPS_PER_EPOCH, initialProgress());
    expect([1, 2, 3, 4, 5, 6, 7, 8].filter(isDue)).toEqual([4, 8]);
  });

  it('waits for the ledger before it writes the weights', async () => {
    const asked: number[] = [];
    let answer: () => void = () => undefined;
    const { promise: hasAsked, resolve: ask } = Promise.withResolvers<void>();
    const flushLedger = (batches: number): Promise<void> => {
      asked.push(batches);
      ask();
      return new Promise((resolve) => (answer = resolve));
    };
    const { checkpoints, saved, advance, progress } = writer({ flushLedger: flushLedger });
    await advance(2);
    progress.position++; // one was refused
    const saving = checkpoints.save('due');
    await hasAsked;
    expect(asked).toEqual([3]);
    // Only its place is there, so that whoever takes the folder over can take that away.
    expect(readdirSync(join(folder, 'checkpoints'), { recursive: true })).toEqual([
      `.step-000002.partial-${process.pid}`,
    ]);
    expect(saved).toEqual([]);
    answer();
    await saving;
    await checkpoints.finish();
    expect(saved.length).toBe(1);
  });

  it('writes the state from the start of the save while training continues', async () => {
    const { checkpoints, saved, advance, missed } = writer({ patienceMs: 0 });
    await advance(2);
    await checkpoints.save('due');
    expect(saved).toEqual([]);
    await advance(1);
    // The one before is still being written: this one is left out, and the last one is not.
    await checkpoints.save('due');
    expect(missed).toMatchObject([{ step: 3, hasFailed: false, reason: naming(2) }]);
    await advance(1);
    await checkpoints.save('complete');
    expect(saved.map((path) => path.slice(-6))).toEqual(['000002', '000004']);
    const { model, step } = await readCheckpoint(saved[0] ?? '');
    expect([step, [...(model.get('weight')?.values ?? [])]]).toEqual([2, [2]]);
  });

  it('waits for the previous write rather than skip a permanent checkpoint', async () => {
    const permanent = { ...recipe, checkpoints: { ...keeping, keepEverySteps: 3 } } as Recipe;
    const { checkpoints, advance, missed } = writer({ recipe: permanent, patienceMs: 0 });
    await advance(2);
    await checkpoints.save('due');
    await advance(1);
    await checkpoints.save('due');
    await checkpoints.finish();
    expect(missed).toEqual([]);
    expect(names().toSorted()).toEqual(['step-000002', 'step-000003']);
  });

  it('lets a new generation start during a write, but not a second checkpoint', async () => {
    const { promise: slow, resolve: go } = Promise.withResolvers<void>();
    const trainer = fakeTrainer();
    const slowly = Object.create(trainer, { hold: { value: () => readAfter(slow, trainer.hold()) } }) as Trainer;
    const { checkpoints, inGeneration, saved, advance } = writer({ trainer: slowly });
    await advance(1);
    await checkpoints.save('due');
    await advance(1);
    const abandoned = new AbortController();
    const last = inGeneration(abandoned.signal).save('stopped');
    abandoned.abort(new Error('rank 1 is lost'));
    await expect(last).rejects.toThrow('rank 1 is lost');
    const next = inGeneration(new AbortController().signal).save('stopped');
    expect(saved).toEqual([]);
    go();
    await next;
    expect(saved).toHaveLength(2);
  });

  it('keeps training after a failed write, and retries with exponential backoff', async () => {
    const { checkpoints, saved, missed, clock, advance } = writer();
    const obstacle = join(folder, 'checkpoints');
    writeFileSync(obstacle, 'a file where a folder should be');
    const due = async (atMs: number): Promise<number> => {
      clock.nowMs = atMs;
      await advance(1);
      await checkpoints.save('due');
      await checkpoints.finish();
      return missed.length;
    };
    expect(await due(0)).toBe(1);
    expect(missed[0]).toMatchObject({ step: 1, hasFailed: true });
    expect(missed[0]?.reason).toEqual(naming('step-000001', '5 s'));
    expect(await due(4_999)).toBe(1);
    expect(await due(5_000)).toBe(2);
    expect(missed[1]?.reason).toEqual(naming('10 s'));
    expect(await due(14_999)).toBe(2);
    rmSync(obstacle);
    expect(await due(15_000)).toBe(2);
    expect(saved.map((path) => path.slice(-6))).toEqual(['000005']);
    // All is well again: nothing is held against the next one.
    writeFileSync(join(folder, 'latest'), '');
    expect(await due(15_001)).toBe(2);
    expect(saved.length).toBe(2);
  });

  it.each(['asked', 'stopped'] as const)(
    "saves for the reason '%s' during the backoff after a failed write",
    async (reason) => {
      const { checkpoints, saved, advance } = writer();
      writeFileSync(join(folder, 'checkpoints'), 'a file where a folder should be');
      await advance(1);
      await checkpoints.save('due');
      await checkpoints.finish();
      rmSync(join(folder, 'checkpoints'));
      await advance(1);
      await checkpoints.save(reason);
      await checkpoints.finish();
      expect(saved).toEqual([naming('step-000002')]);
    },
  );

  it('always attempts the last checkpoint, whose failure fails a stopped run but not a complete one', async () => {
    for (const occasion of ['complete', 'stopped'] as const) {
      const { checkpoints, missed, advance } = writer();
      writeFileSync(join(folder, 'checkpoints'), '');
      await advance(1);
      await checkpoints.save('due');
      await checkpoints.finish();
      await advance(1);
      const last = checkpoints.save(occasion);
      if (occasion === 'complete') await last;
      else await expect(last).rejects.toMatchObject({ code: 'CIRCLET_CHECKPOINT_WRITE' });
      expect(missed.map(({ step }) => step)).toEqual([1, 2]);
      expect(missed[1]?.reason).not.toMatch(/\b\d+ s\b/);
      rmSync(join(folder, 'checkpoints'));
    }
  });

  it("writes on rank 0 only, and gives every rank the decision and the best checkpoint's path", async () => {
    const groups = memoryGroups(2, { generation: 1 });
    const flushedRanks: number[] = [];
    const ranks = groups.map((group, rank) =>
      writer({
        group,
        patienceMs: 0,
        flushLedger: () => Promise.resolve(void flushedRanks.push(rank)),
        runFolder: sharedRunFolder(join(folder, String(rank))),
      }),
    );
    const all = (occasion: 'due' | 'asked') => Promise.all(ranks.map(({ checkpoints }) => checkpoints.save(occasion)));
    for (const { progress, advance } of ranks) {
      await advance(1);
      progress.best = { step: 1, score: 0.5 };
    }
    await all('asked');
    for (const { advance } of ranks) await advance(1);
    // Rank 1 is not writing, but skips the checkpoint that rank 0 skips.
    await all('due');
    expect(flushedRanks.toSorted()).toEqual([0, 1]);
    await ranks[0]?.checkpoints.finish();
    expect(ranks.map(({ saved }) => saved.length)).toEqual([1, 0]);
    expect(existsSync(join(folder, '1'))).toBe(false);
  });
});
