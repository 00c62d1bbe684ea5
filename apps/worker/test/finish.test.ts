import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { naming } from '../../../vitest.matchers.ts';
import { type FinishContext, finishTraining } from '../src/loop/finish.ts';
import { sharedRunFolder } from './support/run-folder.ts';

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
    group: { rank: 0, size: 1, broadcast: () => Promise.resolve() },
    data: { validation: null, test: null },
    link,
    runFolder: sharedRunFolder(runDirectory),
    log,
    onProgress: () => undefined,
    complete: true,
    recipe: { model: {}, validation: { bestCheckpoint: false } },
    memory: { features: new Map() },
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
    expect(model).toBe(join(folder, 'model.safetensors'));
    expect(readdirSync(folder)).toEqual(['model.safetensors']);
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

it.each([
  ['keeps the first model until a validation beats it', null, []],
  ['saves its weights once a validation has beaten the first model', { step: 8, score: 0.6 }, ['model.safetensors']],
])('a run that is stopped %s', async (_, best, written) => {
  const finish = {
    ...finishing(
      root,
      () => undefined,
      () => true,
    ),
    complete: false,
    recipe: { model: { whitening: true }, validation: { keepPretrained: true } },
    memory: { features: new Map(), firstModelScore: 0.5 },
    progress: { best },
  } as unknown as FinishContext;
  await finishTraining(finish);
  expect(readdirSync(root)).toEqual(written);
});

it('has written the model when the closing evaluation fails', async () => {
  const fault = new Error('the evaluation fails');
  const finish = {
    ...finishing(
      root,
      () => undefined,
      () => false,
    ),
    data: { validation: null, test: { name: 'test', items: Int32Array.of(0), load: () => Promise.reject(fault) } },
  } as unknown as FinishContext;
  await expect(finishTraining(finish)).rejects.toBe(fault);
  expect(readdirSync(root)).toEqual(['model.safetensors']);
});
