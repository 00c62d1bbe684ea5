import {
  CheckpointArchitectureError,
  type CheckpointState,
  type ExpectedTensors,
  fileOrder,
  numElements,
  PIECE_VALUES,
  scanCheckpoint,
} from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { LOSS_PREFIX } from '../objective/loss-state.ts';
import { broadcastJson } from '../replica/broadcast-json.ts';
import { LOSS_SCALING } from '../step/loss-scaling.ts';
import type { StateTensor, Trainer } from '../trainer.ts';
import { copyLocalRows, fullShape } from './sharded-rows.ts';
import { modelTensors } from './trainer-state.ts';
import { averageName, PARAMETER_STATE_PREFIXES } from './variables.ts';

type Tensors = ReadonlyMap<string, StateTensor>;

/** A tensor travels in pieces. This copies this rank's part of the piece that starts at the flat index `begin`. */
type CopyPiece = (name: string, piece: Float32Array, begin: number) => void;

/**
 * Restores a checkpoint on all ranks. Every rank must call it. Rank 0 reads and broadcasts, so that all have the same
 * bits, and each rank keeps its own rows of a sharded head. A rank changes nothing until it has received the whole
 * checkpoint.
 *
 * The recipe may freeze other layers than the checkpoint's did. The stored optimizer state of a frozen layer is
 * skipped, and a layer that has none starts with zeros, and with its weights as its EMA. A loss's parameter or buffer
 * that is not stored keeps its value.
 *
 * @param path - The checkpoint's folder.
 * @param onProgress - Receives the fraction that has arrived, after each piece.
 * @returns the checkpoint's contents other than the tensors, on every rank
 * @throws CheckpointMissingError, CheckpointDamagedError, CheckpointArchitectureError or CheckpointVersionError on rank
 * 0. The other ranks then wait until the process group ends.
 */
export async function restoreCheckpoint(
  trainer: Trainer,
  group: Group | null,
  path: string,
  onProgress: (fraction: number) => void = () => undefined,
): Promise<CheckpointState> {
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
      ? await readAndSend(tensors, group, path, copyPiece)
      : await receive(group, sizeOf, copyPiece);
  // Of the tensors that were not stored, an EMA starts as its weights, and optimizer state as zeros.
  const emaPrefix = averageName('');
  for (const name of missing) {
    const { values } = tensors.get(name) as StateTensor;
    const weights = name.startsWith(emaPrefix) ? tensors.get(name.slice(emaPrefix.length)) : undefined;
    if (weights !== undefined) values.set(weights.values);
    else if (!name.startsWith(LOSS_PREFIX)) values.fill(0);
    done += sizeOf(name);
    onProgress(done / total);
  }
  // The loss scale is broadcast separately, because a checkpoint of another precision has none.
  const scaling = tensors.get(LOSS_SCALING);
  if (scaling !== undefined) await group?.broadcast(scaling.values, 0, { name: 'restore' });
  await trainer.restore({ step: state.step, tensors });
  return state;
}

/** Broadcasts each tensor's name and then its pieces, and at the end the rest of the checkpoint. */
async function readAndSend(
  tensors: Tensors,
  group: Group | null,
  path: string,
  copyPiece: CopyPiece,
): Promise<CheckpointState> {
  const stored: string[] = [];
  const state = await scanCheckpoint(path, expectedTensors(tensors), async ({ name, pieces }) => {
    stored.push(name);
    if (name === LOSS_SCALING || !tensors.has(name)) {
      // The loss scale is copied here and broadcast later. For a tensor that the trainer lacks, `?.` drops the pieces.
      for await (const piece of pieces) tensors.get(name)?.values.set(piece);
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
  // If no layer at all has a kind of state, the checkpoint is of another optimizer, or was trained without an EMA.
  const storedPrefixes = statePrefixesOf(stored);
  const absent = statePrefixesOf([...tensors.keys()]).filter((prefix) => !storedPrefixes.includes(prefix));
  const differences = absent.map((prefix) => `${prefix}* is missing`);
  if (differences.length > 0) throw new CheckpointArchitectureError(path, differences);
  if (group !== null) await broadcastJson(group, 0, state, 'restore');
  return state;
}

async function receive(group: Group, sizeOf: (name: string) => number, copyPiece: CopyPiece): Promise<CheckpointState> {
  for (;;) {
    const nameOrState = await broadcastJson<string | CheckpointState>(group, 0, null, 'restore');
    if (typeof nameOrState !== 'string') return nameOrState;
    const length = sizeOf(nameOrState);
    for (let begin = 0; begin < length; begin += PIECE_VALUES) {
      const piece = new Float32Array(Math.min(PIECE_VALUES, length - begin));
      await group.broadcast(piece, 0, { name: 'restore' });
      copyPiece(nameOrState, piece, begin);
    }
  }
}

/** Lists a checkpoint's tensors. The loss scale, the losses' own tensors and all per-parameter state are optional. */
function expectedTensors(tensors: Tensors): ExpectedTensors {
  const modelNames = modelTensors({ tensors });
  const all = fileOrder(tensors.keys()).map((name) => ({ name, shape: fullShape(tensors.get(name) as StateTensor) }));
  const model = all.filter(({ name }) => modelNames.has(name));
  const trainerStatePrefixes = statePrefixesOf([...tensors.keys()]);
  const optionalShapes = new Map<string, readonly number[]>([[LOSS_SCALING, [2]]]); // It is [scale, step count].
  const lossTensors = all.filter(({ name }) => name.startsWith(LOSS_PREFIX));
  for (const { name, shape } of lossTensors) optionalShapes.set(name, shape);
  for (const { name, shape } of [...model, ...lossTensors]) {
    // A tensor without optimizer state is frozen. Its stored state is skipped, so that may be of any kind.
    const isFrozen = !trainerStatePrefixes.some((prefix) => tensors.has(prefix + name));
    for (const prefix of isFrozen ? PARAMETER_STATE_PREFIXES : trainerStatePrefixes)
      optionalShapes.set(prefix + name, shape);
  }
  const requiredState = all.filter(({ name }) => !modelNames.has(name) && !optionalShapes.has(name));
  const optionalState = [...optionalShapes].map(([name, shape]) => ({ name, shape, isOptional: true }));
  return { model, optimizer: [...requiredState, ...optionalState] };
}

/** Returns the kinds of per-parameter state among these names, such as `optimizer/momentum/` or `average/` (EMA). */
function statePrefixesOf(names: readonly string[]): string[] {
  return PARAMETER_STATE_PREFIXES.filter((prefix) => names.some((name) => name.startsWith(prefix)));
}
