import type { LocalCheckpoint } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { differingArithmetic } from '@circlet/protocol';
import { type JsonValue, restoreCheckpoint, type Trainer } from '@circlet/training';
import { OtherArithmeticError } from '../errors.ts';

/** The parts of a checkpoint that are not tensors. */
export interface RestoredState {
  /** The YAML that the checkpoint was trained with. */
  readonly recipe: string;
  readonly epoch: number;
  /** Whether Adam's moments start with zeros, because the checkpoint lacks some. */
  readonly hasNewMoments: boolean;
  /** The data sampler's position. `progress` is the training loop's own saved state. */
  readonly sampler: JsonValue;
  readonly progress: JsonValue;
  /** What decided the rounding on the writing hosts, such as CPU and libraries. It is null unless deterministic. */
  readonly arithmetic: JsonValue;
}

/** Sends a line to the run's log. */
export type RunLogger = (level: 'note' | 'warn', text: string) => void;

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
  const restored = await restoreCheckpoint(trainer, group, checkpoint?.path ?? '', onProgress);
  const { recipe, epoch, sampler, metadata, hasNewMoments = false } = restored;
  const { progress = null, arithmetic = null } = metadata;
  return { recipe, epoch, hasNewMoments, sampler, progress, arithmetic };
}

/**
 * Checks that this host rounds like those that wrote the checkpoint, so that a deterministic run resumes bit for bit.
 *
 * @param local - This host's properties as `name: value` lines. The list is empty unless the run is deterministic.
 * @throws OtherArithmeticError
 */
export function assertSameArithmetic(
  { arithmetic }: Pick<RestoredState, 'arithmetic'>,
  local: readonly string[],
  usesBf16 = true,
): void {
  if (!Array.isArray(arithmetic)) return;
  const written = local.map((localLine, index) => {
    const line: unknown = arithmetic[index];
    const isUnrecorded = line === 'instructions: not known' || (localLine.startsWith('cuDNN:') && line === undefined);
    const isIrrelevant = localLine.startsWith('bf16:') && !usesBf16;
    // Such a property counts as equal to this host's.
    if (isUnrecorded || isIrrelevant) return localLine;
    return typeof line === 'string' ? line : 'not known';
  });
  const differing = differingArithmetic(local, written, ['here', 'there']);
  if (differing.length > 0) throw new OtherArithmeticError(differing);
}
