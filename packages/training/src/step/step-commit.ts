import type { Ballot, Trainer } from '../trainer.ts';

export interface Vote {
  /** All stop after this step: some rank was asked to. */
  readonly stop: boolean;
  /** All leave the generation after this step: some rank was told that the next one forms. */
  readonly regroup: boolean;
  /** All save a checkpoint after this step: the user asked for one. */
  readonly save: boolean;
  /** The replicas were not all the same when the step began: its gradients belong to none of them. */
  readonly differ: boolean;
}

/** What this rank asks for, read when it votes. */
export interface Wishes {
  readonly stop: boolean;
  readonly regroup: boolean;
  readonly save: boolean;
}

/** Of the next step: to be handed to its gradients. */
export interface StepBallot extends Ballot {
  /** What all ranks have decided, once the gradients are there. */
  outcome(): Vote;
}

const NUM_WISHES = 3;

/**
 * The run or the generation is ended, or a checkpoint saved, when any rank asks for it. So all decide the same, and no replica gets out
 * of step. Each ballot has the hash of one slice of the replica, another in every step: after K steps all of it was compared.
 *
 * Each bit of step and hash has two places, one marked by the ranks that have it set and one by the others: all have the same where no
 * bit comes back with both. So a ballot has 780 bytes for any number of ranks.
 */
export async function stepBallot(
  numRanks: number,
  { step, replica }: Pick<Trainer, 'step' | 'replica'>,
  wishes: () => Wishes,
): Promise<StepBallot> {
  const bits = numRanks === 1 ? [] : bitsOf(step, ...(await replica.hash(step % replica.numSlices)));
  const marks = new Float32Array(NUM_WISHES + 2 * bits.length);
  return {
    marks,
    mark() {
      const { stop, regroup, save } = wishes();
      marks.set([stop, regroup, save, ...bits.flatMap((bit) => [bit, !bit])].map(Number));
    },
    outcome() {
      const [stop = false, regroup = false, save = false, ...ofBits] = Array.from(marks, (sum) => sum > 0);
      return { stop, regroup, save, differ: ofBits.filter(Boolean).length > bits.length };
    },
  };
}

/** Of 32-bit words, the lowest bit of each first. */
function bitsOf(...words: readonly number[]): readonly boolean[] {
  return words.flatMap((word) => Array.from({ length: 32 }, (_, bit) => ((word >>> bit) & 1) === 1));
}
