import type { LocalCheckpoint, RunFolder } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { differingArithmetic } from '@circlet/protocol';
import type { JsonValue, Trainer } from '@circlet/training';
import { restoreTensors } from '@circlet/training/internal';
import { OtherArithmeticError } from '../errors.ts';
import { broadcastFlag } from '../loop/broadcast-scalar.ts';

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

interface NewestOptions {
  readonly runFolder: RunFolder;
  readonly log: RunLogger;
  readonly signal: AbortSignal;
  /** Is called on all ranks once there is a checkpoint. */
  readonly onFound: () => void;
  readonly onProgress: (fraction: number) => void;
}

/**
 * Restores all ranks from the run's newest intact checkpoint, or returns null if it has none. Every rank must call it.
 * The latest checkpoint is hashed only once, as it is read. If that fails, the coordinator searches for an intact one.
 *
 * @throws CheckpointError on rank 0
 */
export async function restoreNewest(
  trainer: Trainer,
  group: Group,
  options: NewestOptions,
): Promise<RestoredState | null> {
  const { runFolder, log, signal, onFound, onProgress } = options;
  let checkpoint: LocalCheckpoint | null = null;
  await using _copy = { [Symbol.asyncDispose]: async () => await checkpoint?.[Symbol.asyncDispose]() };
  /** The note that names the latest checkpoint says that its checksums match, so it waits until they have. */
  let notes: string[] = [];
  const logLater: RunLogger = (level, text) => (level === 'note' ? void notes.push(text) : log(level, text));
  let hasSearched = false;
  const search = async (error: unknown): Promise<LocalCheckpoint> => {
    if (hasSearched || signal.aborted) throw error;
    hasSearched = true;
    notes = [];
    await checkpoint?.[Symbol.asyncDispose]();
    checkpoint = await runFolder.checkpointToResume(log, { signal, onProgress });
    if (checkpoint === null) throw error;
    return checkpoint;
  };
  if (group.rank === 0)
    checkpoint = await runFolder.checkpointToResume(logLater, { signal, onProgress, trustsLatest: true }).catch(search);
  if (!(await broadcastFlag(group, 'resume', checkpoint !== null))) return null;
  onFound();
  const fallBack = async (error: unknown): Promise<string> => (await search(error)).path;
  const restored = await restoreTensors(trainer, group, checkpoint?.path ?? '', { onProgress, fallBack });
  notes.forEach((text) => log('note', text));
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
