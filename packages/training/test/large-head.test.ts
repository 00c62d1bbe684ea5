// Node hashes, reads and writes at most 2 GiB at once.
// These tests lower all those limits to 16 MiB, and train a head that is larger.
import { Hash } from 'node:crypto';
import { constants } from 'node:buffer';
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { latestCheckpoint } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { tensorflowEngine } from '@circlet/tensorflow';
import { firstInTest } from '@circlet/testing/cases';
import { temporaryFolder } from '@circlet/testing/folders';
import { batchOf } from '@circlet/testing/images';
import { failure } from '@circlet/testing/matchers';
import koffi from 'koffi';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { copyState, restoreCheckpoint, saveCheckpoint, saveModel, type Trainer } from '../src/index.ts';
import { planTraining } from '../src/plan/training-plan.ts';
import { moveRows } from '../src/state/move-rows.ts';
import { stateHash } from '../src/state/trainer-state.ts';
import { type Cluster, cluster, testRuntime } from './support/cluster.ts';
import { tinyRecipe } from './support/tiny-recipe.ts';
import { trainerOf } from './support/tiny-trainer.ts';

const LIMIT_BYTES = 2 ** 24;
const DIMENSION = 512;
/** One worker's tensor of these classes exceeds the limit by one row. */
const NUM_CLASSES = LIMIT_BYTES / (Float32Array.BYTES_PER_ELEMENT * DIMENSION) + 1;

type Overrides = Parameters<typeof tinyRecipe>[0];

const recipeOf = (sharded: boolean, more: Overrides = {}) =>
  tinyRecipe({ 'model.embeddingDimension': DIMENSION, 'model.width': 0.0625, 'head.sharded': sharded, ...more });

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllGlobals();
});

function assertBelowLimit(numBytes: number): void {
  if (numBytes > LIMIT_BYTES) throw new RangeError(`${numBytes} bytes at once exceed the lowered limit`);
}

/** Makes a method throw if `bytesOf` its arguments exceeds the limit. A spy would keep every argument alive. */
function limitMethod(owner: object, name: string, bytesOf: (...args: never[]) => number): Disposable {
  const original = Reflect.get(owner, name) as (...args: never[]) => unknown;
  Reflect.set(owner, name, function (this: unknown, ...args: never[]) {
    assertBelowLimit(bytesOf(...args));
    return original.apply(this, args);
  });
  return { [Symbol.dispose]: () => Reflect.set(owner, name, original) };
}

async function lowerLimits(): Promise<Disposable> {
  const construct = (target: Uint8ArrayConstructor, args: [number]): Uint8Array => {
    const bytes = new target(...args);
    assertBelowLimit(bytes.length);
    return bytes;
  };
  vi.stubGlobal('Uint8Array', new Proxy(Uint8Array, { construct }));
  await using file = await open(import.meta.filename);
  const files = Object.getPrototypeOf(file) as FileHandle;
  const limited = [
    limitMethod(koffi, 'view', (_address: bigint, numBytes: number) => numBytes),
    limitMethod(Hash.prototype, 'update', ({ byteLength = 0 }: { byteLength?: number }) => byteLength),
    ...['read', 'write'].map((name) => limitMethod(files, name, (bytes: Uint8Array) => bytes.byteLength)),
  ];
  return { [Symbol.dispose]: () => limited.forEach((method) => method[Symbol.dispose]()) };
}

function onAllRanks<T>({ trainers, groups }: Cluster, work: (trainer: Trainer, group: Group) => Promise<T>) {
  return Promise.all(trainers.map((trainer, rank) => work(trainer, groups[rank] as Group)));
}

it.each(
  firstInTest<[string, Overrides]>(2, [
    ['sharded', { 'head.sampleRate': 0.01 }],
    ['replicated', {}],
    ['replicated', { deterministic: true, threads: 1, 'batch.microBatchSize': 8 }],
    ['replicated', { 'collective.bf16Buckets': { megabytes: 25 } }],
  ]),
)('a %s head above the limit trains, saves, resumes and moves, with %j', async (layout, overrides) => {
  using _limits = await lowerLimits();
  await using folder = await temporaryFolder();
  const isSharded = layout === 'sharded';
  const numClasses = isSharded ? 2 * NUM_CLASSES : NUM_CLASSES;
  const recipe = recipeOf(isSharded, overrides);
  const options = { recipe, network: null, numMicroBatches: 2, numClasses };
  await using two = cluster({ ...options, numWorkers: 2 });
  expect(await two.step(batchOf({ size: 16, numClasses: 4, pixels: 16 * 16 }))).toMatchObject([
    { finite: true },
    { finite: true },
  ]);
  const metadata = { epoch: 0, recipe: '', sampler: null, random: null, metadata: {} };
  await onAllRanks(two, (trainer, group) => saveCheckpoint(trainer, group, folder.path, metadata));
  await onAllRanks(two, (trainer, group) => saveModel(trainer, group, join(folder.path, 'model.safetensors')));
  const trained = (await two.snapshots()).map(stateHash);

  for (const trainer of two.trainers) trainer.startOver();
  const { path } = await latestCheckpoint(folder.path);
  await onAllRanks(two, (trainer, group) => restoreCheckpoint(trainer, group, path));
  // Each rank takes over the other's rows twice, or the second one takes over the first one's replica.
  if (isSharded) {
    for (let turn = 0; turn < 2; turn++)
      await onAllRanks(two, async ({ head }, group) => {
        using shard = await moveRows(head!, group, { holders: [1, 0], numShards: 2, commit: (barriers) => barriers() });
        head!.load(shard!);
      });
  } else {
    two.trainers[1]?.startOver();
    await onAllRanks(two, (trainer, group) => copyState(trainer, group, 0));
  }
  expect((await two.snapshots()).map(stateHash)).toEqual(trained);
});

it('gives a shard that awaits its checkpoint one placeholder for all its tensors, which then part ways', async () => {
  const engine = tensorflowEngine(testRuntime());
  const allocate = vi.spyOn(engine, 'allocate');
  await using trainer = trainerOf(tinyRecipe({ 'head.sharded': true }), { engine, skipInit: true });
  expect([trainer.head?.names.length, allocate.mock.calls.length]).toEqual([2, 1]);
  trainer.startOver();
  await using drawn = trainerOf(tinyRecipe({ 'head.sharded': true }));
  expect(stateHash(await trainer.snapshot())).toBe(stateHash(await drawn.snapshot()));
});

describe('a head that no tensor can hold', () => {
  const plan = (sharded: boolean, usesGpu: boolean, numClasses: number, size: number) => () => {
    const engine = { ...tensorflowEngine(testRuntime()), usesGpu };
    const sizes = { numClasses, numMicroBatches: 16, totalSteps: 1, stepsPerEpoch: 1 };
    return planTraining({ engine, recipe: recipeOf(sharded), ...sizes }, { rank: size - 1, size });
  };
  const refusal = (...texts: string[]) => failure('CIRCLET_TRAINING_PLAN', ...texts);
  /** This many classes have just under 2³¹ values. */
  const MOST = 2 ** 22 - 1;

  it('is refused on every rank of too few GPUs, with the number that would do', () => {
    expect(plan(true, true, 2 * MOST, 2)).not.toThrow();
    expect(plan(true, true, 2 * MOST + 1, 2)).toThrow(refusal('at least 3 workers'));
    expect(plan(true, true, 2 * MOST + 1, 3)).not.toThrow();
  });

  it('must be sharded on a CPU, whose shard is limited by the longest typed array', () => {
    expect(plan(false, false, MOST, 2)).not.toThrow();
    expect(plan(false, false, MOST + 1, 2)).toThrow(refusal('head.sharded'));
    expect(plan(true, false, MOST + 1, 1)).not.toThrow();
    const tooMany = Math.floor(constants.MAX_LENGTH / DIMENSION) + 1;
    expect(plan(true, false, tooMany, 1)).toThrow(refusal('at least 2 workers'));
  });
});
