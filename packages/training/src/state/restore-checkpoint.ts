import { type CheckpointState, fileOrder, numElements, PIECE_VALUES, scanCheckpoint } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { LOSS_PREFIX } from '../objective/loss-state.ts';
import { broadcastJson } from '../replica/broadcast-json.ts';
import { LOSS_SCALING } from '../step/loss-scaling.ts';
import type { StateTensor, Trainer } from '../trainer.ts';
import { copyLocalRows, fullShape } from './sharded-rows.ts';
import { modelTensors } from './trainer-state.ts';
import { averageName, isCorrectedMoment } from './variables.ts';

type Tensors = ReadonlyMap<string, StateTensor>;

const EMA_PREFIX = averageName('');

interface RestoredCheckpoint extends CheckpointState {
  /** Whether Adam's moments start with zeros, so that its bias correction must start again. */
  readonly hasNewMoments?: true;
}

/** A tensor travels in pieces. This copies this rank's part of the piece that starts at the flat index `begin`. */
type CopyPiece = (name: string, piece: Float32Array, begin: number) => void;

/**
 * Restores a checkpoint on all ranks. Every rank must call it. Rank 0 reads and broadcasts, so that all have the same
 * bits, and each rank keeps its own rows of a sharded head. A rank changes nothing until it has received the whole
 * checkpoint.
 *
 * Only the model's tensors must fit, so that the recipe may change as its resume rules allow. Other stored tensors are
 * skipped if the trainer lacks them. Of those that are not stored, an EMA starts as its weights, a loss's parameter or
 * buffer keeps its value, and the rest starts with zeros.
 *
 * @param path - The checkpoint's folder.
 * @param onProgress - Receives the fraction that has arrived, after each piece.
 * @returns the checkpoint's contents other than the tensors, on every rank
 * @throws CheckpointMissingError, CheckpointDamagedError, CheckpointArchitectureError or CheckpointVersionError on rank
 * 0. The other ranks then wait until the process group ends.
 */
export function restoreCheckpoint(
  trainer: Trainer,
  group: Group | null,
  path: string,
  onProgress: (fraction: number) => void = () => undefined,
): Promise<RestoredCheckpoint> {
  return restoreTensors(trainer, group, path, (name) => name, onProgress);
}

/**
 * Works like {@link restoreCheckpoint}, but restores the model that the checkpoint's run evaluated: each tensor's EMA if
 * one is stored, whichever layers this trainer averages. Training must not continue from it.
 */
export async function restoreEvaluatedModel(trainer: Trainer, group: Group | null, path: string): Promise<void> {
  // An EMA is read after its weights and overwrites them. The trainer's own EMA then counts as missing, and copies it.
  const weightsName = (name: string): string => (name.startsWith(EMA_PREFIX) ? name.slice(EMA_PREFIX.length) : name);
  await restoreTensors(trainer, group, path, weightsName, () => undefined);
}

/** @param targetOf - Names the trainer's tensor that receives a stored one. */
async function restoreTensors(
  trainer: Trainer,
  group: Group | null,
  path: string,
  targetOf: (storedName: string) => string,
  onProgress: (fraction: number) => void,
): Promise<RestoredCheckpoint> {
  // The snapshot's arrays are overwritten with the checkpoint's values.
  const { tensors } = await trainer.snapshot();
  const missing = new Set([...tensors.keys()].filter((name) => name !== LOSS_SCALING));
  const sizeOf = (name: string): number => numElements(fullShape(tensors.get(name) as StateTensor));
  const total = [...missing].reduce((sum, name) => sum + sizeOf(name), 0);
  let done = 0;
  const copyPiece: CopyPiece = (name, piece, begin) => {
    missing.delete(name);
    copyLocalRows(tensors.get(name) as StateTensor, piece, begin);
    done += piece.length;
    onProgress(done / total);
  };
  const state =
    group === null || group.rank === 0
      ? await readAndSend(tensors, group, path, targetOf, copyPiece)
      : await receive(group, sizeOf, copyPiece);
  // All layers share one bias correction, which is right only if all their moments start together.
  const hasNewMoments = [...missing].some(isCorrectedMoment);
  if (hasNewMoments) tensors.forEach(({ values }, name) => isCorrectedMoment(name) && values.fill(0));
  for (const name of missing) {
    const { values } = tensors.get(name) as StateTensor;
    const weights = name.startsWith(EMA_PREFIX) ? tensors.get(name.slice(EMA_PREFIX.length)) : undefined;
    if (weights !== undefined) values.set(weights.values);
    else if (!name.startsWith(LOSS_PREFIX)) values.fill(0);
    done += sizeOf(name);
    onProgress(done / total);
  }
  // The loss scale is broadcast separately, because a checkpoint of another precision has none.
  const scaling = tensors.get(LOSS_SCALING);
  if (scaling !== undefined) await group?.broadcast(scaling.values, 0, { name: 'restore' });
  await trainer.restore({ step: state.step, tensors });
  return hasNewMoments ? { ...state, hasNewMoments } : state;
}

/** Broadcasts each tensor's name and then its pieces, and at the end the rest of the checkpoint. */
async function readAndSend(
  tensors: Tensors,
  group: Group | null,
  path: string,
  targetOf: (storedName: string) => string,
  copyPiece: CopyPiece,
): Promise<CheckpointState> {
  const shapeOf = (name: string): readonly number[] => fullShape(tensors.get(name) as StateTensor);
  const model = fileOrder(modelTensors({ tensors }).keys()).map((name) => ({ name, shape: shapeOf(name) }));
  const state = await scanCheckpoint(path, { model }, async ({ name: storedName, shape, pieces }) => {
    const name = targetOf(storedName);
    const fits = tensors.has(name) && shapeOf(name).join() === shape.join();
    if (name === LOSS_SCALING || !fits) {
      // The loss scale is copied here and broadcast later.
      for await (const piece of pieces) if (fits) tensors.get(name)?.values.set(piece);
      return;
    }
    if (group !== null) await broadcastJson(group, 0, name, 'restore');
    let begin = 0;
    for await (const piece of pieces) {
      await group?.broadcast(piece, 0, { name: 'restore' });
      copyPiece(name, piece, begin);
      begin += piece.length;
    }
  });
  if (group !== null) await broadcastJson(group, 0, state, 'restore');
  return state;
}

async function receive(group: Group, sizeOf: (name: string) => number, copyPiece: CopyPiece): Promise<CheckpointState> {
  const room = new Float32Array(PIECE_VALUES);
  for (;;) {
    const nameOrState = await broadcastJson<string | CheckpointState>(group, 0, null, 'restore');
    if (typeof nameOrState !== 'string') return nameOrState;
    const length = sizeOf(nameOrState);
    for (let begin = 0; begin < length; begin += PIECE_VALUES) {
      const piece = room.subarray(0, Math.min(PIECE_VALUES, length - begin));
      await group.broadcast(piece, 0, { name: 'restore' });
      copyPiece(nameOrState, piece, begin);
    }
  }
}
