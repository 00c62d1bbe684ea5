import type { Collectives, Program } from '@circlet/tensorflow';
import type { CommitFlags, Trainer } from '../trainer.ts';

/** The decisions that all ranks take together at the end of a step. */
export interface StepDecisions {
  /** All ranks stop after this step, because one of them was asked to. */
  readonly stop: boolean;
  /** All ranks leave the process group after this step, because one of them has learned of a resize. */
  readonly regroup: boolean;
  /** All ranks save a checkpoint after this step, because the user asked for one. */
  readonly save: boolean;
  /** The ranks' weights differed when the step began, so its gradients must be discarded. */
  readonly differ: boolean;
}

/** The requests of one rank. They are read just before the step's last all-reduce. */
export interface StepRequests {
  readonly stop: boolean;
  readonly regroup: boolean;
  readonly save: boolean;
}

/** The commit flags of one step, for `Trainer.gradients`. `mark()` writes this rank's flags into `marks`. */
export interface StepCommitFlags extends CommitFlags {
  /** Returns the decisions of all ranks. Call it after the gradients are computed. */
  outcome(): StepDecisions;
}

const NUM_REQUESTS = 3;
/** The step number has 32 bits, and the hash 64. */
const NUM_BITS = 96;

/**
 * Creates the next step's commit flags: a few numbers that are all-reduced with the gradients, so that all ranks stop,
 * resize or save at the same step if any of them asks for it.
 *
 * The flags also check that all ranks' weights are equal. They hold the bits of the step number and of the hash of one
 * slice of the weights; each step hashes the next slice. Each bit has two flags, one set by the ranks where the bit is
 * 1 and one by the others. The ranks agree if no bit comes back with both set. That takes 780 bytes for any world size.
 *
 * `Trainer.gradients` computes the hash during the backward pass, so that the forward pass waits for no read from the device.
 */
export function deferredCommitFlags(
  worldSize: number,
  { step, replica }: Pick<Trainer, 'step' | 'replica'>,
  readRequests: () => StepRequests,
): Required<StepCommitFlags> {
  const numBits = worldSize === 1 ? 0 : NUM_BITS;
  const marks = new Float32Array(NUM_REQUESTS + 2 * numBits); // These are the flags, as numbers to sum.
  let bits: readonly boolean[] = [];
  let hashing: Promise<void> | undefined;
  const hash = async (): Promise<void> => {
    if (numBits > 0) bits = bitsOf(step, ...(await replica.hash(step % replica.numSlices)));
  };
  return {
    marks,
    prepare: () => (hashing ??= hash()),
    mark() {
      if (bits.length < numBits) throw new Error('the commit flags have no hash yet; await prepare() before mark()');
      const { stop, regroup, save } = readRequests();
      marks.set([stop, regroup, save, ...bits.flatMap((bit) => [bit, !bit])].map(Number));
    },
    outcome() {
      const [stop = false, regroup = false, save = false, ...bitFlags] = Array.from(marks, (sum) => sum > 0);
      // If the ranks agree, exactly one flag of each bit is set. Any more means that some bit has both.
      return { stop, regroup, save, differ: bitFlags.filter(Boolean).length > numBits };
    },
  };
}

/** Works like {@link deferredCommitFlags}, but computes the hash now, so that `mark()` may be called at once. */
export async function createCommitFlags(
  worldSize: number,
  trainer: Pick<Trainer, 'step' | 'replica'>,
  readRequests: () => StepRequests,
): Promise<StepCommitFlags> {
  const flags = deferredCommitFlags(worldSize, trainer, readRequests);
  await flags.prepare();
  return flags;
}

/** Returns collectives that append the commit flags, if there are any, to a graph's last bucket. So they cost no extra round trip. */
export function withCommitFlags(
  collectives: Collectives,
  { ports }: Program,
  flags: CommitFlags | undefined,
): Collectives {
  if (flags === undefined) return collectives;
  // A share reaches only some ranks, so with NCCL the flags travel with the gradient norm.
  const last = ports.findLast(
    ({ kind, lane, acrossHosts }) => kind === 'allReduce' && lane === 'bulk' && acrossHosts !== true,
  );
  return {
    ...collectives,
    async allReduce(port, buffers, signal) {
      if (port.name !== last?.name) {
        // The first bucket starts the preparation, and the last one reports its failure.
        if (port.lane === 'bulk') flags.prepare?.().catch(() => undefined);
        return collectives.allReduce(port, buffers, signal);
      }
      await flags.prepare?.();
      flags.mark();
      return collectives.allReduce(port, [...buffers, flags.marks], signal);
    },
  };
}

/** Returns the bits of 32-bit words, the lowest bit of each first. */
function bitsOf(...words: readonly number[]): readonly boolean[] {
  return words.flatMap((word) => Array.from({ length: 32 }, (_, bit) => ((word >>> bit) & 1) === 1));
}
