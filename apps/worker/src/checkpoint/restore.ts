import type { Group } from '@circlet/collective';
import { differingArithmetic } from '@circlet/protocol';
import {
  becomeWriter,
  broadcastJson,
  lastGoodCheckpoint,
  listCheckpoints,
  restoreCheckpoint,
  type JsonValue,
  type Trainer,
} from '@circlet/training';
import { OtherArithmeticError } from '../errors.ts';

/** What a checkpoint says beside its tensors. */
export interface RestoredState {
  readonly sampler: JsonValue;
  readonly progress: JsonValue;
  /** How the hosts computed that wrote it; null: it did not matter. */
  readonly arithmetic: JsonValue;
}

/** Told on rank 0: which checkpoint is taken and why, and which were stepped over. */
export type TellOfRestoring = (level: 'note' | 'warn', text: string) => void;

/**
 * Puts all ranks where a checkpoint was written, whatever the number of ranks then.
 *
 * @param path a checkpoint's folder, or one of checkpoints of which the last good one is taken. Only rank 0 looks there
 * @param onShare told how much of it has come, 0 to 1
 * @throws CheckpointMissingError, CheckpointDamagedError, CheckpointNoneGoodError, CheckpointArchitectureError on rank 0
 */
export async function restoreAll(
  trainer: Trainer,
  group: Group,
  path: string,
  tell: TellOfRestoring,
  onShare?: (share: number) => void,
): Promise<RestoredState> {
  const folder = group.rank === 0 ? await checkpointAt(path, tell) : path;
  const { sampler, metadata } = await restoreCheckpoint(trainer, group, folder, onShare);
  return { sampler, progress: metadata['progress'] ?? null, arithmetic: metadata['arithmetic'] ?? null };
}

/**
 * Makes sure that a deterministic run goes on with the bits that it would have had where the checkpoint was written.
 *
 * @param own how this host computes, as lines `what: value`; empty: it does not matter
 * @throws OtherArithmeticError
 */
export function mustComputeAlike(
  { arithmetic }: Pick<RestoredState, 'arithmetic'>,
  own: readonly string[],
  usesBf16 = true,
): void {
  if (!Array.isArray(arithmetic)) return;
  const written = own.map((ownLine, index) => {
    const line: unknown = arithmetic[index];
    // Not every checkpoint names its cuDNN, and how bf16 is computed changes no bit of a run in another precision.
    const isIgnored =
      (ownLine.startsWith('cuDNN:') && line === undefined) || (ownLine.startsWith('bf16:') && !usesBf16);
    return isIgnored ? ownLine : typeof line === 'string' ? line : 'not known';
  });
  const differing = differingArithmetic(own, written, ['here', 'there']);
  if (differing.length > 0) throw new OtherArithmeticError(differing);
}

/**
 * Where a run goes on from when nobody has its state any more: its own checkpoints, which the coordinator may not have heard of, or
 * what it was begun from. What a rank 0 that was taken for lost is still writing there holds steps that the run now leaves behind:
 * it never becomes a checkpoint. Every rank must call it.
 *
 * @param own the folder of the run's checkpoints. Only rank 0 looks there
 * @param resumePath where the coordinator would go on from, or empty
 * @returns a path for `restoreAll`, or empty: the training begins anew
 */
export async function placeToGoBackTo(
  group: Group,
  own: string,
  resumePath: string,
  tell: TellOfRestoring,
): Promise<string> {
  const decide = async (): Promise<string> => {
    const unfinished = await becomeWriter(own);
    unfinished.forEach(({ message }) => tell('warn', `stepped over: ${message}`));
    return (await listCheckpoints(own)).length > 0 ? own : resumePath;
  };
  return await broadcastJson(group, 0, group.rank === 0 ? await decide() : null, 'place to go back to');
}

async function checkpointAt(path: string, tell: TellOfRestoring): Promise<string> {
  if ((await listCheckpoints(path)).length === 0) return path;
  const { checkpoint, steppedOver } = await lastGoodCheckpoint(path);
  steppedOver.forEach(({ message }) => tell('warn', `stepped over: ${message}`));
  const why = steppedOver.length === 0 ? 'the latest, whole by its checksums' : 'the last one that is whole';
  tell('note', `going on from ${checkpoint.path}: ${why}`);
  return checkpoint.path;
}
