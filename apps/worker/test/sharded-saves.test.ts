// Saves a sharded head from two ranks whose disk is slow. The trainers run no step, so no graph is traced.
import { EventEmitter, once } from 'node:events';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type CheckpointMirror, type FileRequest, runFolderClient, runFolderServer } from '@circlet/checkpoint';
import { memoryGroups } from '@circlet/collective';
import { parseRecipe } from '@circlet/recipe';
import { tensorflowEngine } from '@circlet/tensorflow';
import { temporaryFolder } from '@circlet/testing/folders';
import { testRuntime } from '@circlet/testing/runtime';
import { beginCheckpoint, createTrainer, HEAD, type Trainer } from '@circlet/training';
import { restoreTensors } from '@circlet/training/internal';
import { expect, it, onTestFinished, vi } from 'vitest';
import { checkpointSaves } from '../src/checkpoint/checkpoints.ts';
import { initialProgress } from '../src/loop/progress.ts';
import { MODEL_FILE, writeModel } from '../src/loop/write-model.ts';
import { LINEAR, WEIGHT } from './support/linear-network.ts';
import { checkpointsOf, type SaveReason } from './support/saving.ts';

const recipe = parseRecipe(`
name: linear
model: { backbone: iresnet, inputShape: [16, 16, 1], embeddingDimension: 8 }
losses: [{ kind: class-circle, gamma: 16, margin: 0.25 }]
head: { sharded: true }
batch: { global: 8 }
optimizer: { kind: adamw, learningRate: 0.05 }
movingAverage: { decay: 0.9 }
precision: fp32
epochs: 1
`);

/** A checkpoint writes this tensor before the class weights. */
const AT_START = WEIGHT;

const FREE = { isBusy: false, savedStep: 0 };
const ABOUT = { epoch: 0, recipe: '', sampler: null, random: null, metadata: {} };

interface Storage {
  readonly mirror?: CheckpointMirror;
  /** With this, the workers do not share the coordinator's disk, and each of their requests waits for it. */
  readonly onRemoteRequest?: (request: FileRequest) => unknown;
}

async function twoRanks({ mirror, onRemoteRequest }: Storage = {}) {
  const folder = await temporaryFolder();
  onTestFinished(() => folder[Symbol.asyncDispose]());
  const { answer } = runFolderServer({ runDirectory: folder.path, resumePath: '', ...(mirror && { mirror }) });
  const runFolder = runFolderClient(folder.path, async (request) => {
    await onRemoteRequest?.(request);
    return { ...(await answer(request)), isShared: onRemoteRequest === undefined };
  });
  const [groups, { signal }] = [memoryGroups(2, { generation: 1 }), new AbortController()];
  const [events, onProgress] = [{ saved: vi.fn(), missed: vi.fn(), warn: vi.fn() }, vi.fn()];
  const ranks = groups.map((group) => {
    const trainer = createTrainer({
      ...{ engine: tensorflowEngine(testRuntime()), recipe, network: LINEAR, group },
      ...{ numMicroBatches: 2, numClasses: 16, totalSteps: 9, stepsPerEpoch: 9 },
    });
    const dispose = vi.fn(() => trainer[Symbol.asyncDispose]());
    onTestFinished(() => (dispose.mock.calls.length === 0 ? dispose() : undefined));
    const shared = { recipe, runFolder, progress: initialProgress() };
    const saves = checkpointSaves({
      ...shared,
      stepsPerEpoch: 9,
      nowMs: () => 0,
      patienceMs: 0,
      events,
      onProgress,
      folder: () => FREE,
    });
    const checkpoints = checkpointsOf({
      ...shared,
      trainer,
      group,
      saves,
      data: {
        split: { train: { fingerprint: 'f', items: [], classes: [] } },
        sampler: { stepsPerEpoch: 9, kind: 'shuffled' },
      } as never,
      arithmetic: [],
      ended: signal,
      flushLedger: () => Promise.resolve(),
    });
    return { ...shared, trainer, dispose, group, signal, onProgress, saves, checkpoints };
  });
  const saveAt = (step: number, reason: SaveReason) =>
    ranks.map(async ({ trainer, checkpoints }) => {
      await trainer.restore({ ...(await trainer.snapshot()), step });
      await checkpoints.save(reason);
    });
  const stepsOf = (event: 'saved' | 'missed') => events[event].mock.calls.map(([step]) => step as number);
  return { ranks, writer: ranks[0]!, saveAt, stepsOf, folder: folder.path };
}

/** Holds up the trainer's next write at a tensor. `reached` resolves when it has come that far. */
function stallAt(trainer: Trainer, name: string) {
  const disk = new EventEmitter();
  const [reached, resumed] = [once(disk, 'reached'), once(disk, 'resumed')];
  const { hold } = trainer;
  vi.spyOn(trainer, 'hold').mockImplementationOnce((only) => {
    const held = hold(only);
    const tensor = held.tensors.get(name)!;
    const read = () => {
      disk.emit('reached');
      return resumed.then(tensor.read);
    };
    return { ...held, tensors: new Map(held.tensors).set(name, { ...tensor, read }) };
  });
  return { reached, resume: () => void disk.emit('resumed') };
}

it.each([
  ['drops a checkpoint that has half of its rows', 0.5, [1], [2]],
  ['finishes one that has most of them', 0.75, [], [1, 2]],
] as const)('a stop %s', async (_what, fraction, missed, saved) => {
  const { writer, saveAt, stepsOf } = await twoRanks();
  const disk = stallAt(writer.trainer, AT_START);
  await Promise.all([...saveAt(1, 'due'), disk.reached]);
  vi.spyOn(writer.saves.gathering!, 'fraction', 'get').mockReturnValue(fraction);
  // The disk goes on when the stop begins to wait for it.
  const nextChange = writer.saves.nextChange.bind(writer.saves);
  writer.saves.nextChange = () => {
    disk.resume();
    return nextChange();
  };
  await Promise.all(saveAt(2, 'stopped'));
  expect([stepsOf('missed'), stepsOf('saved'), await writer.runFolder.checkpointSteps()]).toEqual([
    missed,
    saved,
    saved,
  ]);
});

it.each(['S3', 'the coordinator'])(
  'finishes a checkpoint that has all its rows, and is on its way to %s',
  async (target) => {
    const upload = new EventEmitter();
    const stall = vi.fn(() => once(upload, 'resumed'));
    const { writer, saveAt, stepsOf } = await twoRanks(
      target === 'S3'
        ? { mirror: { url: 's3://bucket/run', saveCheckpoint: stall, steps: () => [], prune: vi.fn() } as never }
        : { onRemoteRequest: ({ operation }) => operation === 'commit' && stall() },
    );
    await Promise.all(saveAt(1, 'due'));
    await expect.poll(() => stall).toHaveBeenCalled();
    writer.saves.drop();
    // The coordinator makes the copy in S3, so a leaver need not stay for it.
    if (target === 'S3') await writer.saves.delivered();
    expect(writer.saves.writingStep).toBe(target === 'S3' ? 0 : 1);
    upload.emit('resumed');
    await writer.checkpoints.finish();
    expect([stepsOf('saved'), stepsOf('missed'), writer.saves.writingStep]).toEqual([[1], [], 0]);
  },
);

it("blames the group and not the disk if it fails during a stop's checkpoint, which has no reserved copy", async () => {
  const { ranks, writer, saveAt } = await twoRanks({ onRemoteRequest: vi.fn() });
  const freeReserve = vi.spyOn(writer.trainer.head!, 'freeReserve');
  const disk = stallAt(writer.trainer, AT_START);
  const saving = Promise.allSettled(saveAt(1, 'stopped'));
  await disk.reached;
  await expect.poll(() => ranks[1]!.saves.gathering).not.toBeNull();
  expect(freeReserve).toHaveBeenCalled();
  ranks[1]!.group.abort('reset');
  disk.resume();
  expect(await saving).toMatchObject(Array(2).fill({ reason: { code: 'CIRCLET_COLLECTIVE_ABORTED' } }));
  // The next attempt waits for its pause.
  await writer.checkpoints.finish();
  expect(writer.saves.factsOf(1)).toMatchObject({ isLost: true, isBackingOff: true });
});

it("lets the library's beginCheckpoint wait for the rows, and fail with the group's error", async () => {
  const { ranks, writer, folder } = await twoRanks();
  const disk = stallAt(writer.trainer, AT_START);
  const begun = Promise.allSettled(ranks.map(({ trainer, group }) => beginCheckpoint(trainer, group, folder, ABOUT)));
  await disk.reached;
  writer.group.abort('reset');
  disk.resume();
  expect((await begun)[0]).toMatchObject({ reason: { code: 'CIRCLET_COLLECTIVE_ABORTED' } });
});

it('leaves no draft behind if the group has failed before a checkpoint', async () => {
  const { writer, folder } = await twoRanks();
  writer.group.abort('reset');
  await expect(beginCheckpoint(writer.trainer, writer.group, folder, ABOUT)).rejects.toThrow('reset');
  expect(readdirSync(folder)).toEqual([]);
});

it('restores the rows on a rank that is late, and does not search for another checkpoint if the group fails', async () => {
  const { ranks, writer, saveAt, folder } = await twoRanks();
  await Promise.all(saveAt(1, 'stopped'));
  const [path, fallBack, late] = [join(folder, 'checkpoints/step-000001'), vi.fn(), ranks[1]!.trainer];
  const saved = await late.snapshot();
  late.loadWeights(new Map([[HEAD, { ...saved.tensors.get(HEAD)!, values: new Float32Array(8 * 8) }]]));
  const { snapshot } = late;
  vi.spyOn(late, 'snapshot').mockImplementationOnce((only) => sleep(100).then(() => snapshot(only)));
  await Promise.all(ranks.map(({ trainer, group }) => restoreTensors(trainer, group, path, {})));
  expect(await late.snapshot()).toEqual(saved);
  const options = { fallBack, onProgress: () => writer.group.abort('reset') };
  await Promise.allSettled(ranks.map(({ trainer, group }) => restoreTensors(trainer, group, path, options)));
  expect(fallBack).not.toHaveBeenCalled();
});

it('frees the reserved copy of the rows with the trainer', async () => {
  const { trainer, dispose } = (await twoRanks()).writer;
  trainer.head!.reserveCopy();
  const copy = await trainer.head!.copy();
  copy[Symbol.dispose]();
  await dispose();
  expect(() => copy.buffers.get(HEAD)!.read(0, new Float32Array(1))).toThrow('disposed');
});

it('keeps the rows of all ranks until the model is written, and reports their arrival as progress', async () => {
  const { ranks, writer, folder } = await twoRanks();
  await Promise.all(ranks.map((rank) => writeModel(rank as never)));
  expect(existsSync(join(folder, MODEL_FILE))).toBe(true);
  expect(writer.onProgress).toHaveBeenCalled();
});

it('fails, and does not wait for the disk, if the group fails while the model is written', async () => {
  const { ranks, writer } = await twoRanks();
  const disk = stallAt(writer.trainer, `average/${WEIGHT}`);
  const writing = Promise.allSettled(ranks.map((rank) => writeModel(rank as never)));
  await disk.reached;
  writer.group.abort('reset');
  disk.resume();
  expect(await writing).toMatchObject(Array(2).fill({ reason: { code: 'CIRCLET_COLLECTIVE_ABORTED' } }));
});
