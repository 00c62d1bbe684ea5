import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Group, memoryGroups } from '@circlet/collective';
import { failure, naming } from '@circlet/testing/matchers';
import { beginCheckpoint, saveCheckpoint } from '@circlet/training';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { assertSameArithmetic, restoreNewest } from '../src/checkpoint/restore.ts';
import { fakeTrainer } from './support/fake-trainer.ts';
import { sharedRunFolder } from './support/run-folder.ts';

const [group] = memoryGroups(1, { generation: 1 }) as [Group];
const ABOUT = { epoch: 0, recipe: '', sampler: 0, random: null, metadata: {} };

let run = '';
let folder = '';
beforeEach(async () => {
  run = mkdtempSync(join(tmpdir(), 'circlet-restore-'));
  folder = join(run, 'checkpoints');
  const trainer = fakeTrainer();
  for (let step = 1; step <= 4; step++) {
    await trainer.apply(await trainer.gradients([]));
    await saveCheckpoint(trainer, group, folder, { ...ABOUT, sampler: step });
  }
});
afterEach(() => rmSync(run, { recursive: true }));

/** Restores in a new run that resumes from `path`. */
async function restored(path = folder, onProgress: (fraction: number) => void = () => undefined) {
  const trainer = fakeTrainer();
  const told: string[] = [];
  const tell = (level: string, text: string): void => void told.push(`${level}: ${text}`);
  const [runFolder, { signal }] = [sharedRunFolder(join(run, 'next'), path), new AbortController()];
  await restoreNewest(trainer, group, { runFolder, log: tell, signal, onFound: () => undefined, onProgress });
  return { step: trainer.step, told };
}

it.each([
  ['optimizer/momentum/weight', false],
  ['optimizer/first/weight', true],
])("tells whether Adam's moments start anew in a trainer that has %s", async (name, hasNewMoments) => {
  const trainer = fakeTrainer();
  const tensors = new Map((await trainer.snapshot()).tensors).set(name, { shape: [1], values: Float32Array.of(0) });
  trainer.snapshot = () => Promise.resolve({ step: 0, tensors });
  const runFolder = sharedRunFolder(join(run, 'next'), folder);
  const options = {
    runFolder,
    signal: new AbortController().signal,
    log: vi.fn(),
    onFound: vi.fn(),
    onProgress: vi.fn(),
  };
  expect(await restoreNewest(trainer, group, options)).toMatchObject({ hasNewMoments });
});

describe('assertSameArithmetic', () => {
  const written = ['processor: x64', 'threads: 1'];

  it.each([
    ['the same', written, written],
    ['a checkpoint that was not deterministic', null, written],
    ['a run that is not', written, []],
    ['a checkpoint that does not name its cuDNN', written, [...written, 'cuDNN: 9.10.2']],
  ])('accepts %s', (_what, arithmetic, own) => {
    expect(() => assertSameArithmetic({ arithmetic }, own)).not.toThrow();
  });

  it('refuses another cuDNN, and another way to compute bf16 only in a bf16 run', () => {
    const refused = failure('CIRCLET_WORKER_OTHER_ARITHMETIC');
    expect(() => assertSameArithmetic({ arithmetic: ['cuDNN: 9.3.0'] }, ['cuDNN: 9.10.2'])).toThrow(refused);
    expect(() => assertSameArithmetic({ arithmetic: ['bf16: a'] }, ['bf16: b'], true)).toThrow(refused);
    expect(() => assertSameArithmetic({ arithmetic: ['bf16: a'] }, ['bf16: b'], false)).not.toThrow();
  });

  it.each([
    [written, ['threads', 2, 1]],
    [['processor: x64'], ['threads', 2]],
    [
      [{}, 'threads: 2'],
      ['processor', 'x64'],
    ],
  ])('refuses a host that differs from %j and names the difference', (arithmetic, named) => {
    expect(() => assertSameArithmetic({ arithmetic }, ['processor: x64', 'threads: 2'])).toThrow(
      failure('CIRCLET_WORKER_OTHER_ARITHMETIC', ...named),
    );
  });
});

const at = (step: number, file = ''): string => join(folder, `step-00000${step}`, file);

describe('restoreNewest', () => {
  it('reports the restored fraction after each tensor', async () => {
    const shares: number[] = [];
    await restored(folder, (share) => shares.push(share));
    expect(shares).toEqual([1 / 3, 2 / 3, 1, 1]);
  });

  it('restores the latest checkpoint and logs it', async () => {
    expect(await restored()).toEqual({
      step: 4,
      told: [naming(/^note: /, at(4))],
    });
  });

  it('deletes the copy of a checkpoint that it has downloaded', async () => {
    const [remove, { signal }] = [vi.fn(), new AbortController()];
    const runFolder = {
      checkpointToResume: () => Promise.resolve({ path: at(4), [Symbol.asyncDispose]: remove }),
    } as never;
    await restoreNewest(fakeTrainer(), group, {
      runFolder,
      signal,
      log: vi.fn(),
      onFound: vi.fn(),
      onProgress: vi.fn(),
    });
    expect(remove).toHaveBeenCalledOnce();
  });

  it.each([
    ['searches only once for an intact checkpoint, and deletes both copies', new AbortController().signal, 2],
    ['searches for no other checkpoint once it is cancelled', AbortSignal.abort(), 1],
  ])('%s', async (_what, signal, numCopies) => {
    truncateSync(at(4, 'model.safetensors'), 50);
    const remove = vi.fn();
    const checkpointToResume = vi.fn(() => Promise.resolve({ path: at(4), [Symbol.asyncDispose]: remove }));
    const options = { signal, log: vi.fn(), onFound: vi.fn(), onProgress: vi.fn() };
    const restoring = restoreNewest(fakeTrainer(), group, { ...options, runFolder: { checkpointToResume } as never });
    await expect(restoring).rejects.toEqual(failure('CIRCLET_CHECKPOINT_DAMAGED'));
    expect([checkpointToResume.mock.calls.length, remove.mock.calls.length]).toEqual([numCopies, numCopies]);
  });

  it('skips a corrupt checkpoint with a warning and restores an older one', async () => {
    truncateSync(at(4, 'optimizer.safetensors'), 50);
    const bytes = readFileSync(at(3, 'model.safetensors'));
    bytes[bytes.length - 1] = (bytes.at(-1) ?? 0) ^ 1;
    writeFileSync(at(3, 'model.safetensors'), bytes);
    rmSync(at(2, 'state.json'));
    mkdirSync(join(folder, '.step-000005.partial-4711'));
    const { step, told } = await restored();
    expect(step).toBe(1);
    expect(told).toEqual([
      naming(/^warn: /, '.step-000005.partial-4711'),
      naming(/^warn: /, at(4, 'optimizer.safetensors'), 50),
      naming(/^warn: /, at(3, 'model.safetensors'), 'SHA-256'),
      naming(/^warn: /, at(2)),
      naming(/^note: /, at(1)),
    ]);
  });

  it('finds a flipped bit in the latest checkpoint as it reads, and then restores the one before', async () => {
    const bytes = readFileSync(at(4, 'optimizer.safetensors'));
    writeFileSync(at(4, 'optimizer.safetensors'), bytes.fill(bytes.at(-1)! ^ 1, bytes.length - 1));
    const shares: number[] = [];
    expect(await restored(folder, (share) => shares.push(share))).toEqual({
      step: 3,
      told: [naming(/^warn: /, at(4, 'optimizer.safetensors'), 'SHA-256'), naming(/^note: /, at(3))],
    });
    // The coordinator has not hashed the latest one, so the worker has read both.
    expect(shares.filter((share) => share === 1 / 3)).toHaveLength(2);
  });

  it('does not fall back from a checkpoint that the user named, and reports its fault', async () => {
    appendFileSync(at(4, 'model.safetensors'), '!');
    await expect(restored(at(4))).rejects.toMatchObject({ code: 'CIRCLET_CHECKPOINT_DAMAGED' });
    expect((await restored(at(3))).step).toBe(3);
  });

  it("lists each checkpoint's fault when all are corrupt", async () => {
    for (const step of [1, 2, 3, 4]) writeFileSync(at(step, 'state.json'), 'no manifest');
    await expect(restored()).rejects.toEqual(failure('CIRCLET_CHECKPOINT_NONE_GOOD', at(4), at(3), at(2)));
  });
});

describe('checkpointToResume', () => {
  const silent = (): void => undefined;

  it("prefers the run's own checkpoint to the one that the run was resumed from", async () => {
    const pathOf = async (runDirectory: string, resumePath: string) =>
      (await sharedRunFolder(runDirectory, resumePath).checkpointToResume(silent))?.path;
    expect(await pathOf(run, '')).toBe(at(4));
    expect(await pathOf(run, at(2))).toBe(at(4));
    expect(await pathOf(join(run, 'none'), at(2))).toBe(at(2));
    expect(await pathOf(join(run, 'none'), '')).toBeUndefined();
  });

  it('discards the unfinished write of a rank 0 that was declared lost', async () => {
    const trainer = fakeTrainer();
    await trainer.restore({ step: 9, tensors: new Map() });
    const told: string[] = [];
    const { written } = await beginCheckpoint(trainer, group, folder, ABOUT, async () => {
      // It was stopped when it had been told that all is in the ledger. The others have gone on meanwhile.
      await sharedRunFolder(run).checkpointToResume((level, text) => told.push(`${level}: ${text}`));
    });
    await expect(written).rejects.toMatchObject({ code: 'CIRCLET_CHECKPOINT_WRITE' });
    expect(told).toEqual([naming(/^warn: /, `step-000009.partial-${process.pid}`), naming(/^note: /, at(4))]);
    expect((await restored()).step).toBe(4);
    expect(readdirSync(folder).toSorted()).toEqual(['latest', ...[1, 2, 3, 4].map((step) => `step-00000${step}`)]);
  });
});
