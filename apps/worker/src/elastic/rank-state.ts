import type { Group } from '@circlet/collective';
import type { ControlBodies } from '@circlet/protocol';
import { broadcastJson, copyState, type JsonValue, type Trainer } from '@circlet/training';
import { decodeProgress, freshProgress, type Progress } from '../loop/progress.ts';
import type { RefusedBatch } from '../loop/step-facts.ts';

type Prepare = ControlBodies['prepare'];

/** Where this worker stands in the training, beside its weights. */
export interface RankState {
  /** Whether the trainer has the run's state: it was in a generation, and has done nothing to it since. */
  hasState: boolean;
  readonly progress: Progress;
  /** The step at which its replica was last healed; −∞: never. */
  healedAt: number;
  /** Of the last generation. */
  refused: ControlBodies['available']['refused'][number][];
}

export function noStanding(): RankState {
  return { hasState: false, progress: freshProgress(), healedAt: -Infinity, refused: [] };
}

/** Whoever is left tells of it when the generation ends: rank 0 may be lost with its word. */
export function noteRefused({ refused }: RankState, { step, batch, pending }: RefusedBatch): void {
  refused.push({ step, batch, loss: pending.loss, gradientNorm: pending.gradientNorm });
}

/** What a worker says of itself between two generations, but for its host. */
export function whereItStands(
  { hasState, progress, refused }: RankState,
  { step }: Pick<Trainer, 'step'>,
): Omit<ControlBodies['available'], 'generation' | 'endpoints' | 'arithmetic' | 'metricsAddress'> {
  return { hasState, step, batches: progress.position, refused };
}

/** How all ranks of a generation come to the same state. */
export interface StandingDependencies {
  /** Makes the replicas of all but these ranks equal. @throws where that cannot be */
  readonly settle: (receivers: readonly number[]) => Promise<void>;
  /**
   * Puts all ranks where a checkpoint was written, when nobody has the state. @returns the progress that it says, or null where
   * there is none to go back to
   */
  readonly goBack: () => Promise<{ readonly progress: JsonValue } | null>;
  /** Gives all ranks the weights that a training begins with, where they are not those of its seed. */
  readonly begin: () => Promise<void>;
  /** Told how much of the source's state has come, 0 to 1. */
  readonly onShare: (share: number) => void;
}

/**
 * Puts this rank where its generation goes on from. Every member calls it with the same record; afterwards all have the same state.
 *
 * Whoever is new receives it, and so does a rank that is behind: the last bucket of a step may have come through on others alone.
 *
 * Before that, those that have it make sure that it is the same on all of them: a copy of a wrong one would be one more voice for it.
 */
export async function syncRankState(
  standing: RankState,
  trainer: Trainer,
  group: Group,
  record: Prepare,
  { settle, goBack, begin, onShare }: StandingDependencies,
): Promise<void> {
  const { source, receivers } = record;
  if (source >= 0) {
    // Heard before the copy and taken with it: a rank whose copy breaks off still stands where its weights do.
    const progress = await broadcastJson(group, source, standing.progress, 'progress');
    if (receivers.length > 0) {
      await settle(receivers);
      await copyState(trainer, group, source, receivers, onShare);
    }
    Object.assign(standing.progress, progress);
  } else {
    const restored = await goBack();
    if (restored !== null) {
      Object.assign(standing.progress, decodeProgress(restored.progress, trainer.step));
    } else {
      // Of a training that nobody can go on with.
      if (trainer.step > 0) trainer.startOver();
      await begin();
      Object.assign(standing.progress, freshProgress());
    }
  }
  standing.hasState = true;
  standing.refused = [];
}
