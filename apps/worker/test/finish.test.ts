import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readModelMetadata, runFolderClient, runFolderServer, writeCheckpoint } from '@circlet/checkpoint';
import { naming } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { type FinishContext, finishTraining } from '../src/loop/finish.ts';
import { initialProgress } from '../src/loop/progress.ts';
import { sharedRunFolder } from './support/run-folder.ts';

const dataWith = (test: object | null) => ({
  validation: null,
  test: test && { name: 'test', dataset: {}, items: Int32Array.of(0), ...test },
  retrySkipped: () => Promise.resolve(false),
});

/** A run of one worker with 12 steps, whose folder is not there. */
function finishing(runDirectory: string, log: FinishContext['log'], wantsToStop: () => boolean): FinishContext {
  const held = { step: 12, tensors: new Map(), [Symbol.dispose]: () => undefined };
  const link = {
    setPhase: () => undefined,
    get stopRequested() {
      return wantsToStop();
    },
  };
  return {
    trainer: { step: 12, hold: () => held },
    group: {
      rank: 0,
      size: 1,
      broadcast: () => Promise.resolve(),
      allGather: (local: unknown) => Promise.resolve(local),
    },
    data: dataWith(null),
    link,
    runFolder: sharedRunFolder(runDirectory),
    log,
    onProgress: () => undefined,
    complete: true,
    recipe: { model: {}, validation: { bestCheckpoint: false } },
    progress: initialProgress(),
    memory: { features: new Map() },
    verification: { hasSets: false, scored: new Map() },
    signal: new AbortController().signal,
  } as unknown as FinishContext;
}

let root = '';
beforeEach(() => (root = mkdtempSync(join(tmpdir(), 'circlet-finish-'))));
afterEach(() => rmSync(root, { recursive: true }));

describe('a model that cannot be written', () => {
  it('is retried until the write succeeds', async () => {
    const folder = join(root, 'run');
    const logged: string[] = [];
    const log = (_level: string, text: string): void => {
      logged.push(text);
      mkdirSync(folder);
    };
    const model = await finishTraining(finishing(folder, log, () => false));
    expect(model.path).toBe(join(folder, 'model.safetensors'));
    expect(readdirSync(folder).toSorted()).toEqual([naming('.writer-'), 'model.safetensors']);
    expect(logged).toEqual([naming(join(folder, 'model.safetensors'), '1 s')]);
  });

  it('is given up with a warning when the run is stopped', async () => {
    const logged: string[] = [];
    const log = (_level: string, text: string): void => void logged.push(text);
    const finish = finishing(join(root, 'run'), log, () => logged.length > 0);
    await expect(finishTraining(finish)).rejects.toMatchObject({ code: 'CIRCLET_CHECKPOINT_WRITE' });
    expect(logged.at(-1)).toEqual(naming('step 12'));
  });
});

describe('a run that is stopped', () => {
  const stopped = (changes: object, log: FinishContext['log'] = () => undefined): FinishContext => ({
    ...finishing(root, log, () => true),
    complete: false,
    ...changes,
  });

  it('keeps the first model until a validation beats it, even if another model has replaced it since', async () => {
    const model = join(root, 'model.safetensors');
    writeFileSync(model, 'the first model');
    const firstModel = { sha256: await sharedRunFolder(root).copyFirstModel(() => undefined), score: 0.5 };
    const beaten = { ...initialProgress(), firstModel, best: { step: 8, score: 0.6 } };
    expect(await finishTraining(stopped({ progress: beaten }))).toMatchObject({ step: 12 });
    expect(readModelMetadata(model)).toMatchObject({ step: '12' });
    expect(await finishTraining(stopped({ progress: { ...beaten, best: null } }))).toMatchObject({ step: 0 });
    expect(readFileSync(model, 'utf8')).toBe('the first model');
  });

  it.each([
    ['an earlier validation', { best: { step: 8, score: 0.5 } }],
    ['the first model', { firstModel: { sha256: 'a1', score: 0.5 } }],
  ])('saves the last weights, and not those of %s, if a better checkpoint has given way', async (_what, former) => {
    const logged: string[] = [];
    const changes = {
      recipe: { model: {}, validation: { bestCheckpoint: true } },
      progress: { ...initialProgress(), ...former, isValidationOwed: true },
    };
    const model = await finishTraining(stopped(changes, (_level, text) => logged.push(text)));
    expect(model).toEqual({ path: join(root, 'model.safetensors'), step: 12, bestStep: 0, complete: false });
    expect(logged).toEqual([naming('last step', 'not finished')]);
  });

  it("saves the last weights without the best step's scores if its checkpoint needs a download", async () => {
    const best = { step: 8, score: 0.5 };
    const state = { step: 8, epoch: 1, recipe: '', sampler: null, random: null, metadata: { progress: { best } } };
    await writeCheckpoint(join(root, 'checkpoints'), { ...state, model: new Map(), optimizer: new Map() });
    const { answer } = runFolderServer({ runDirectory: root, resumePath: '' });
    const operations: string[] = [];
    const runFolder = runFolderClient(root, async (request) => {
      operations.push(request.operation);
      return { ...(await answer(request)), ...(request.operation === 'find' && { path: join(root, 'elsewhere') }) };
    });
    const logged: string[] = [];
    const changes = {
      runFolder,
      recipe: { model: {}, validation: { bestCheckpoint: true } },
      progress: { ...initialProgress(), best },
      memory: { features: new Map() },
    };
    const model = await finishTraining(stopped(changes, (_level, text) => logged.push(text)));
    expect(model).toEqual({ path: join(root, 'model.safetensors'), step: 12, bestStep: 8, complete: false });
    expect(operations).not.toContain('read');
    expect(logged).toEqual([naming('last step', 'download')]);
  });
});

it('counts as stopped if a stop interrupts the closing evaluation', async () => {
  const context = finishing(
    root,
    () => undefined,
    () => true,
  );
  const items = Int32Array.of(0);
  const finish = {
    ...context,
    trainer: { ...context.trainer, features: () => Promise.resolve(Float32Array.of(1)) },
    recipe: { model: { embeddingDimension: 1 }, validation: {} },
    data: dataWith({ load: () => Promise.resolve({ items }) }),
  } as unknown as FinishContext;
  expect(await finishTraining(finish)).toEqual({
    path: join(root, 'model.safetensors'),
    step: 12,
    bestStep: 0,
    complete: false,
  });
});

it('has written the model when the closing evaluation fails', async () => {
  const fault = new Error('the evaluation fails');
  const finish = {
    ...finishing(
      root,
      () => undefined,
      () => false,
    ),
    data: dataWith({ load: () => Promise.reject(fault) }),
  } as unknown as FinishContext;
  await expect(finishTraining(finish)).rejects.toBe(fault);
  expect(readdirSync(root).toSorted()).toEqual([naming('.writer-'), 'model.safetensors']);
});

it("leaves an earlier job's training record alone, although the disk has withheld an image", async () => {
  const trainingRecord = vi.fn();
  const data = { ...dataWith(null), retrySkipped: () => Promise.resolve(true), trainingRecord };
  await finishTraining({ ...finishing(root, vi.fn(), () => false), data } as unknown as FinishContext);
  expect(trainingRecord).not.toHaveBeenCalled();
});
