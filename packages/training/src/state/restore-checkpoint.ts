import { type CheckpointState, fileOrder, numElements, PIECE_VALUES, scanCheckpoint } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import type { HostBuffer } from '@circlet/tensorflow';
import { LOSS_PREFIX } from '../objective/loss-state.ts';
import { broadcastJson } from '../replica/broadcast-json.ts';
import { LOSS_SCALING } from '../step/loss-scaling.ts';
import type { StateTensor, Trainer } from '../trainer.ts';
import { fullShape } from './shard.ts';
import { exposeShard, type Holders, ownShards, writeRows } from './sharded-rows.ts';
import { modelTensors } from './trainer-state.ts';
import { averageName, isCorrectedMoment } from './variables.ts';

type Tensors = ReadonlyMap<string, StateTensor>;

const EMA_PREFIX = averageName('');

interface RestoredCheckpoint extends CheckpointState {
  /** Whether Adam's moments start with zeros, so that its bias correction must start again. */
  readonly hasNewMoments?: true;
}

export interface RestoreOptions {
  /** Receives the fraction that is done. Rank 0 reports after each piece that it reads. */
  readonly onProgress?: ((fraction: number) => void) | undefined;
  /** Is called once on rank 0 if the checkpoint cannot be read. It returns the folder of one to restore instead, or throws. */
  readonly fallBack?: (error: unknown) => Promise<string>;
  /** Names the trainer's tensor that receives a stored one. Default: the one of the same name. */
  readonly targetOf?: (storedName: string) => string;
}

/**
 * Restores a checkpoint on all ranks. Every rank must call it. Rank 0 reads and verifies the files in one pass. It sends
 * each rank its own rows of a sharded head, and broadcasts the rest, so that all have the same bits. A rank changes
 * nothing until it has received the whole checkpoint.
 *
 * Only the model's tensors must fit, so that the recipe may change as its resume rules allow. Other stored tensors are
 * skipped if the trainer lacks them. Of those that are not stored, an EMA starts as its weights, a loss's parameter or
 * buffer keeps its value, and the rest starts with zeros.
 *
 * @param path - The checkpoint's folder.
 * @param onProgress - Receives the fraction that is done.
 * @returns the checkpoint's contents other than the tensors, on every rank
 * @throws CheckpointMissingError, CheckpointDamagedError, CheckpointArchitectureError or CheckpointVersionError on rank
 * 0. The other ranks then wait until the process group ends.
 */
export function restoreCheckpoint(
  trainer: Trainer,
  group: Group | null,
  path: string,
  onProgress?: (fraction: number) => void,
): Promise<RestoredCheckpoint> {
  return restoreTensors(trainer, group, path, { onProgress });
}

/**
 * Works like {@link restoreCheckpoint}, but restores the model that the checkpoint's run evaluated: each tensor's EMA if
 * one is stored, whichever layers this trainer averages. Training must not continue from it.
 */
export async function restoreEvaluatedModel(trainer: Trainer, group: Group | null, path: string): Promise<void> {
  // An EMA is read after its weights and overwrites them. The trainer's own EMA then counts as missing, and copies it.
  const targetOf = (name: string): string => (name.startsWith(EMA_PREFIX) ? name.slice(EMA_PREFIX.length) : name);
  await restoreTensors(trainer, group, path, { targetOf });
}

/** Works like {@link restoreCheckpoint}, with more options. */
export async function restoreTensors(
  trainer: Trainer,
  group: Group | null,
  path: string,
  options: RestoreOptions,
): Promise<RestoredCheckpoint> {
  const { head } = trainer;
  // The snapshot's arrays and the new shard are overwritten with the checkpoint's values.
  let { tensors } = await trainer.snapshot('replicated');
  using shard = head?.allocate(head.place);
  const holders = head && shard && ownShards(head, group, shard, 'restore');
  using _exposed = holders && exposeShard(holders, 'write');
  if (holders !== undefined) await group?.barrier({ name: 'restore' });

  let contents: Contents | null = null;
  if (group === null || group.rank === 0) {
    contents = await readInto(tensors, holders, path, options).catch(async (error: unknown) => {
      const isGroupFailure = String((error as { code?: unknown }).code).startsWith('CIRCLET_COLLECTIVE_');
      if (options.fallBack === undefined || isGroupFailure) throw error;
      ({ tensors } = await trainer.snapshot('replicated'));
      return await readInto(tensors, holders, await options.fallBack(error), options);
    });
  }
  if (group !== null) contents = await broadcastJson(group, 0, contents, 'restore');
  const { state, names } = contents as Contents;
  // The loss scale counts as stored, because a checkpoint of another precision has none, and rank 0's then holds.
  const stored = new Set([...names, LOSS_SCALING]);
  for (const [name, { values }] of tensors) {
    for (let begin = 0; stored.has(name) && begin < values.length; begin += PIECE_VALUES)
      await group?.broadcast(values.subarray(begin, begin + PIECE_VALUES), 0, { name: 'restore' });
  }

  const buffers = new Map<string, Values>(shard?.buffers);
  for (const [name, { shape, values }] of tensors) buffers.set(name, asBuffer(shape, values));
  const hasNewMoments = fillMissing(buffers, stored);
  await trainer.restore({ step: state.step, tensors });
  if (shard !== undefined) head?.load(shard);
  options.onProgress?.(1);
  return hasNewMoments ? { ...state, hasNewMoments } : state;
}

interface Contents {
  readonly state: CheckpointState;
  /** These tensors of the trainer were found in the checkpoint. */
  readonly names: readonly string[];
}

/** Reads a checkpoint into this rank's replicated tensors and into all ranks' shards. */
async function readInto(
  tensors: Tensors,
  holders: Holders | undefined,
  path: string,
  { onProgress, targetOf = (name) => name }: RestoreOptions,
): Promise<Contents> {
  const shapes = new Map([...tensors].map(([name, { shape }]) => [name, shape]));
  for (const name of holders?.own?.buffers.keys() ?? []) shapes.set(name, fullShape((holders as Holders).size));
  const total = [...shapes.values()].reduce((sum, shape) => sum + numElements(shape), 0);
  const model = fileOrder(modelTensors({ tensors: shapes }).keys()).map((name) => ({
    name,
    shape: shapes.get(name) as readonly number[],
  }));
  const names = new Set<string>();
  let done = 0;
  const state = await scanCheckpoint(path, { model }, async ({ name: storedName, shape, pieces, recycle }) => {
    const name = targetOf(storedName);
    const fits = shapes.get(name)?.join() === shape.join();
    if (fits) names.add(name);
    let begin = 0;
    let sending = Promise.resolve();
    try {
      for await (const piece of pieces) {
        if (!fits) continue;
        // A piece travels while the next ones are read and hashed.
        await sending;
        if (tensors.has(name)) tensors.get(name)?.values.set(piece, begin);
        else sending = writeRows(holders as Holders, name, begin, piece).then(() => recycle(piece));
        sending.catch(() => undefined);
        begin += piece.length;
        done += piece.length;
        onProgress?.(Math.min(1, done / total));
      }
    } finally {
      await sending;
    }
  });
  return { state, names: [...names] };
}

type Values = Pick<HostBuffer, 'spec' | 'read' | 'write'>;

function asBuffer(shape: readonly number[], values: Float32Array): Values {
  return {
    spec: { shape, dtype: 'float32' },
    read: (begin, into) => into.set(values.subarray(begin, begin + into.length)),
    write: (begin, piece) => values.set(piece, begin),
  };
}

/** Gives values to the tensors that the checkpoint lacks, and returns whether Adam's moments are among them. */
function fillMissing(buffers: ReadonlyMap<string, Values>, stored: ReadonlySet<string>): boolean {
  // All layers share one bias correction, which is right only if all their moments start together.
  const hasNewMoments = [...buffers.keys()].some((name) => isCorrectedMoment(name) && !stored.has(name));
  for (const [name, buffer] of buffers) {
    const isKept = stored.has(name) ? !(hasNewMoments && isCorrectedMoment(name)) : name.startsWith(LOSS_PREFIX);
    if (isKept) continue;
    const weights = name.startsWith(EMA_PREFIX) ? buffers.get(name.slice(EMA_PREFIX.length)) : undefined;
    const length = numElements(buffer.spec.shape);
    const room = new Float32Array(Math.min(length, PIECE_VALUES));
    for (let begin = 0; begin < length; begin += room.length) {
      const piece = room.subarray(0, length - begin);
      weights?.read(begin, piece);
      buffer.write(begin, piece);
    }
  }
  return hasNewMoments;
}
