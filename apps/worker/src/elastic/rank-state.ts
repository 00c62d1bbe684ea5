import type { Group } from '@circlet/collective';
import type { ControlBodies } from '@circlet/protocol';
import { broadcastJson, copyState, type JsonValue, type Trainer } from '@circlet/training';
import { dueStep } from '../checkpoint/owed-checkpoints.ts';
import { decodeProgress, initialProgress, type Progress } from '../loop/progress.ts';
import type { SkippedBatch } from '../loop/step-result.ts';

/**
 * A worker's training state apart from its tensors. It outlives each generation, which is one fixed set of workers like
 * a rendezvous round of torchelastic.
 */
export interface RankState {
  /** Whether the trainer holds the run's current weights and optimizer state, and so can pass them to other ranks. */
  hasState: boolean;
  /** The rank and world size whose rows of a sharded head belong to that state. */
  shard?: ControlBodies['available']['shard'];
  readonly progress: Progress;
  /** The step at which this rank's diverged weights were last overwritten with the majority's, or −∞. */
  healedAt: number;
  /**
   * The batches that the last generation skipped because their loss or gradient was not finite. The control protocol
   * calls a skipped batch `refused`.
   */
  refused: ControlBodies['available']['refused'][number][];
}

export function initialRankState(): RankState {
  return { hasState: false, progress: initialProgress(), healedAt: -Infinity, refused: [] };
}

/** Gives up the state of a sharded head, which is worthless without its rows. */
export function dropShard(rankState: RankState): void {
  rankState.hasState = false;
  rankState.shard = undefined;
}

/** Records a skipped batch. Every rank reports these when the generation ends, in case rank 0 is lost. */
export function recordSkippedBatch(
  { refused: skippedBatches }: RankState,
  { step, batch, pending }: SkippedBatch,
): void {
  skippedBatches.push({ step, batch, loss: pending.loss, gradientNorm: pending.gradientNorm });
}

/** Returns how far this worker has trained, which it reports between two generations. */
export function trainingPosition(
  { hasState, shard, progress, refused }: RankState,
  { step }: Pick<Trainer, 'step'>,
): Omit<ControlBodies['available'], 'generation' | 'endpoints' | 'arithmetic' | 'metricsAddress'> {
  const position = { hasState, step, batches: progress.position, refused, ...(hasState && shard && { shard }) };
  return { ...position, dueStep: dueStep(progress, step, /* hasShard */ 'shard' in position) };
}

/** The operations with which all ranks of a generation reach the same state. */
export interface SyncDependencies {
  /** Compares the weights of all ranks but `receivers`, and repairs those that differ. Throws without a majority. */
  readonly settle: (receivers: readonly number[]) => Promise<void>;
  /** Restores a checkpoint on all ranks and returns its progress, or null if the run has no checkpoint. */
  readonly restoreCheckpoint: () => Promise<{ readonly progress: JsonValue } | null>;
  /** Gives all ranks the initial weights that do not follow from the seed, such as pretrained ones. */
  readonly initialize: () => Promise<Partial<Progress> | void>;
  /** Is called before the initial weights are drawn, which blocks the event loop. */
  readonly onDraw?: () => void;
  /** Receives the fraction of the state that has been copied, from 0 to 1. */
  readonly onProgress: (share: number) => void;
}

/**
 * Gives all members of a generation the same training state. Every member must call it with the same `prepare` message.
 *
 * The source rank sends its state to new ranks, and to any rank that is a step behind because its last all-reduce was
 * cut off. Before that, the ranks that have a state check that it is equal, since a copy of diverged weights could give
 * them the majority. If no rank has a state, all restore a checkpoint or start from the initial weights.
 */
export async function syncRankState(
  rankState: RankState,
  trainer: Trainer,
  group: Group,
  { source, receivers, resumePath }: ControlBodies['prepare'],
  { settle: repairDivergedWeights, restoreCheckpoint, initialize, onDraw, onProgress }: SyncDependencies,
): Promise<void> {
  // `source` is −1 if no rank has a state.
  if (source >= 0) {
    // The progress is adopted after the copy, so that after an interrupted copy it still matches the old weights.
    const progress = await broadcastJson(group, source, rankState.progress, 'progress');
    if (receivers.length > 0) {
      await repairDivergedWeights(receivers);
      await copyState(trainer, group, source, receivers, onProgress);
    }
    Object.assign(rankState.progress, progress);
  } else {
    const restored = await restoreCheckpoint();
    if (restored !== null) {
      Object.assign(rankState.progress, decodeProgress(restored.progress, trainer.step));
    } else {
      // No checkpoint exists, so the steps so far are lost. A trainer that expected one has drawn no weights, and neither
      // has one that could not know its shard yet.
      if (trainer.step > 0 || resumePath !== '' || trainer.head !== undefined) {
        onDraw?.();
        trainer.startOver();
      }
      Object.assign(rankState.progress, initialProgress(), await initialize());
    }
  }
  rankState.hasState = true;
  rankState.refused = [];
}
