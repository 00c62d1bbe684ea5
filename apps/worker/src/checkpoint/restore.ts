import type { LocalCheckpoint } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { differingArithmetic } from '@circlet/protocol';
import { type JsonValue, restoreCheckpoint, type Trainer } from '@circlet/training';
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
 * Restores all ranks from a checkpoint, whatever world size wrote it. Every rank must call it.
 *
 * @param checkpoint - Only rank 0 has it, reads it and broadcasts it.
 * @param onProgress - Receives the restored fraction, from 0 to 1.
 * @throws CheckpointError on rank 0
 */
export async function restoreAll(
  trainer: Trainer,
  group: Group,
  checkpoint: LocalCheckpoint | null,
  onProgress?: (fraction: number) => void,
): Promise<RestoredState> {
  const { sampler, metadata } = await restoreCheckpoint(trainer, group, checkpoint?.path ?? '', onProgress);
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
