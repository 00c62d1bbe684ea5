import { unlessAborted } from '@circlet/common/internal/waiting';
import type { TrainingBatch } from '@circlet/training';
import { isOutOfMemory } from '../control/failure.ts';
import {
  describeOutOfMemory,
  NotFiniteError,
  ReplicasUnsteadyError,
  HeadTooLarge,
  ShareTooLarge,
  ShareUnsupported,
} from '../errors.ts';
import type { StepFacts, StepVerdict } from './decide-step.ts';
import { asInterruption } from './failed-reads.ts';
import type { StepResult } from './step-result.ts';
import type { TrainingLoop } from './training-loop.ts';

/** TensorFlow's status for a wrong shape or index that only shows when the graph runs. */
const INVALID_ARGUMENT = 3;

/** The run fails if the weights' hashes differ this many times in a row while a full comparison finds them equal. */
const MAX_HASH_MISMATCHES = 5;

/** This rank's share of a global batch. */
interface Batch {
  readonly step: number;
  /** The batch's place in the sampler's order. It is ahead of `step` once a batch has been skipped. */
  readonly index: number;
  readonly microBatches: TrainingBatch[];
  /** The error that has kept this rank from loading the batch. Its micro-batches are then only stand-ins. */
  readonly diskFault: Error | null;
}

interface Gradients {
  readonly batch: Batch;
  /** This holds the all-reduced gradients until they are applied or discarded. */
  readonly pending: StepResult['pending'];
  readonly facts: StepFacts;
}

/** The parts of a training step on one rank. */
export class Steps {
  readonly #loop: TrainingLoop;
  #lastLoaded: TrainingBatch[] | undefined;
  #mismatchesInRow = 0;

  constructor(loop: TrainingLoop) {
    this.#loop = loop;
  }

  async loadBatch(): Promise<Batch> {
    const { trainer, data, progress, phases, signal, blankBatches, onLoaded } = this.#loop;
    const { step } = trainer;
    const index = progress.position;
    using _watch = this.#loop.watchWait();
    const loaded = await phases.run('waiting for data', step, () =>
      unlessAborted(data.batches(index), signal).catch(asInterruption),
    );
    if (loaded instanceof Error) {
      // The other ranks wait in this step's collective ops. A rank whose disk has failed meets them there with its
      // previous batch and sets the flag to stop, after which they all learn to discard the gradients.
      const standIns = this.#lastLoaded ?? blankBatches();
      if (standIns === undefined) throw loaded;
      return { step, index, microBatches: standIns, diskFault: loaded };
    }
    if (this.#lastLoaded !== undefined && this.#lastLoaded !== loaded) data.recycle?.(this.#lastLoaded);
    this.#lastLoaded = loaded;
    onLoaded();
    return { step, index, microBatches: loaded, diskFault: null };
  }

  /** Runs the forward and backward passes, which all-reduce the gradients but change no weight. @throws ReadsFailed, ShareTooLarge, ShareUnsupported */
  async computeAndAllReduce(batch: Batch): Promise<Gradients> {
    const { trainer, data, phases, signal, canShrink = false, dividesAnew = false } = this.#loop;
    const { pending, agreed } = await phases.run('gradients', batch.step, async () => {
      const commitFlags = await this.#loop.nextCommitFlags(/* mustStop */ batch.diskFault !== null);
      const computing = trainer.gradients(batch.microBatches, signal, commitFlags, data.peek?.(batch.index + 1));
      this.#loop.precompileForResize();
      const pending = await computing.catch((error: unknown) => {
        if (dividesAnew && (error as { status?: unknown }).status === INVALID_ARGUMENT)
          throw new ShareUnsupported(error);
        if (canShrink && isOutOfMemory(error)) throw new ShareTooLarge(describeOutOfMemory(error));
        throw this.#loop.hasLargerShards === true && isOutOfMemory(error)
          ? new HeadTooLarge(describeOutOfMemory(error))
          : error;
      });
      return { pending, agreed: commitFlags.outcome() };
    });
    try {
      const isIncomplete = agreed.stop && (await this.#loop.shareInterruption(batch.diskFault));
      return { batch, pending, facts: { agreed, isIncomplete, isFinite: pending.finite } };
    } catch (error) {
      trainer.discard(pending);
      throw error;
    }
  }

  /** Updates the weights, like `optimizer.step()`. */
  async apply({ batch: { step, index }, pending, facts }: Gradients): Promise<void> {
    const { trainer, progress, phases, onCheckpointAgreed, onStep } = this.#loop;
    this.#nextBatch();
    progress.skippedInRow = 0;
    await phases.run('apply', step, () => trainer.apply(pending));
    if (facts.agreed.save) onCheckpointAgreed();
    onStep({ step, batch: index, pending, seconds: phases.take() });
  }

  /** @throws NotFiniteError or ReplicasUnsteadyError if too many steps in a row are skipped or repeated */
  async discard(gradients: Gradients, action: Exclude<StepVerdict['action'], 'apply'>): Promise<void> {
    this.#loop.trainer.discard(gradients.pending);
    if (action === 'skip') await this.#skip(gradients);
    if (action === 'repeat') await this.#repairWeights(gradients.batch.step);
  }

  /** Passes over a batch whose gradients are not finite, because it would fail again. */
  async #skip({ batch: { step, index, microBatches }, pending }: Gradients): Promise<void> {
    const { progress, saving, maxSkipped, precision, onSkipped, flushSkippedBatches } = this.#loop;
    this.#nextBatch();
    onSkipped({ step, batch: index, pending, microBatches });
    if (++progress.skippedInRow < maxSkipped) return;
    await saving.finish();
    throw new NotFiniteError(step, progress.skippedInRow, await flushSkippedBatches(), precision);
  }

  async #repairWeights(step: number): Promise<void> {
    const { phases, replicas } = this.#loop;
    if (++this.#mismatchesInRow >= MAX_HASH_MISMATCHES) throw new ReplicasUnsteadyError(step, this.#mismatchesInRow);
    await phases.run('replica audit', step, () => replicas.settle());
  }

  #nextBatch(): void {
    this.#mismatchesInRow = 0;
    this.#loop.progress.position++;
  }
}
