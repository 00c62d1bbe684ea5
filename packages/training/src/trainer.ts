import type { Group } from '@circlet/collective';
import type { DeviceGroup } from '@circlet/tensorflow';
import type { ImageBatch } from '@circlet/data';
import type { Pass } from './plan/passes.ts';
import type { ReplicaHashes } from './replica/replica-hashes.ts';
import type { ShardedHead } from './state/shard.ts';

/**
 * Trains one rank's replica of the model. A worker creates one trainer, keeps it when the process group changes, and
 * runs this loop:
 *
 * ```ts
 * const pending = await trainer.gradients(microBatches); // forward, backward and all-reduce
 * if (pending.finite) await trainer.apply(pending); // like optimizer.step()
 * else trainer.discard(pending);
 * ```
 *
 * `gradients` changes no state, so a step that fails halfway, for example because a worker is lost, can simply be
 * repeated.
 */
export interface Trainer extends AsyncDisposable {
  /** The number of steps applied so far, which is also the next step's number. */
  readonly step: number;
  readonly numParameters: number;
  /** The shapes of the all-reduced gradients. A sharded head is not among them. */
  readonly gradientShapes: readonly (readonly number[])[];
  /** The FLOPs of this rank's convolutions and matrix products in a step that trains the backbone. It is null without compiled graphs. */
  readonly flopsPerStep: number | null;
  /** Estimates the bytes of this rank's tensors in a step, from the graphs for the current group, which it traces if necessary. */
  estimateBytes?(): number;
  /** A hash of the recipe, the parameters' shapes and the collectives' order. Ranks compare it before training. */
  readonly planHash: string;
  /**
   * Runs the forward pass, the loss, the backward pass and the all-reduce. The caller must apply or discard the result.
   * In fp16, a step whose gradients overflow is repeated with half the loss scale, on all ranks alike.
   *
   * @param microBatches - This rank's micro-batches, in their order in the global batch.
   * @param commitFlags - Flags that are all-reduced with the last gradient bucket. Either all ranks pass them or none does.
   * @param upcoming - The micro-batches of the next call. If they load in time, their images are copied to the device and
   * their labels are all-gathered ahead. That call must then get the same arrays, unchanged, on all ranks or on none.
   */
  gradients(
    microBatches: readonly TrainingBatch[],
    signal?: AbortSignal,
    commitFlags?: CommitFlags,
    upcoming?: Promise<readonly TrainingBatch[]>,
  ): Promise<PendingStep>;
  /** Updates the weights, running statistics and EMA. After an error the state is undefined; the worker must exit. */
  apply(pending: PendingStep): Promise<void>;
  discard(pending: PendingStep): void;
  /**
   * The network's stages are pixels → `stem` (frozen layers) → `features` (backbone) → `embed` (final embeddings).
   * Returns the [B, D] embeddings of images in evaluation mode, from the EMA of the weights if the recipe keeps one.
   * @param batchSize - The images in one forward pass; the last one is padded. Each size compiles its own graph. Default: 32.
   */
  embed(images: TrainingBatch['images'], count: number, batchSize?: number): Promise<Float32Array>;
  /** Returns the [B, D] output of the backbone alone, which `embed` accepts in place of the pixels. */
  features(images: TrainingBatch['images'], count: number): Promise<Float32Array>;
  /**
   * Runs the frozen layers, whose output `gradients` and `features` accept in place of the pixels. It is set for a linear
   * probe, and where `data.cacheFeatures` applies.
   */
  readonly stem?: FeatureExtractor | undefined;
  /** Embeds one batch as a training step would, with the batch's own statistics, and changes nothing. */
  embedInTrainingMode(images: Uint8Array, count: number): Promise<Float32Array>;
  /** Copies every variable to the host, or all but a sharded head. Later steps do not change the copy. */
  snapshot(only?: 'replicated'): Promise<TrainerState>;
  /**
   * Takes a copy-on-write snapshot of every variable, which stays on the device until it is read. Later steps do not
   * change it. Call it between two optimizer steps.
   */
  hold(only?: 'replicated'): HeldState;
  /** This is set if the head is sharded. It moves this rank's rows with fewer copies than the methods for all variables. */
  readonly head?: ShardedHead | undefined;
  /** Replaces the state. A sharded head keeps its values if the state has none of its tensors. */
  restore(state: TrainerState): Promise<void>;
  /**
   * Replaces the weights and running statistics that `tensors` names, and their EMA. Unlike `restore`, it needs no copy of the rest.
   * @throws TrainingStateError (`CIRCLET_TRAINING_STATE`) if a tensor has another shape
   */
  loadWeights(tensors: TrainerState['tensors']): void;
  /** Resets all variables and the step number to their initial values. */
  startOver(): void;
  /** Hashes the state that is replicated on all ranks, which excludes a sharded head. */
  readonly replica: ReplicaHashes;
  /** Returns the SHA-256 of the replicated state, which two ranks share if and only if their replicas are equal. */
  weightsHash(): Promise<string>;
  /**
   * Switches to another process group, and divides the micro-batches among its ranks. The variables keep their values.
   * With a sharded head, the rank and the world size must stay the same.
   *
   * @param devices - The group of this node's ranks in NCCL, which then carries the tensors of a step.
   * @throws TrainingPlanError (`CIRCLET_TRAINING_PLAN`) if the recipe cannot be trained with this world size
   */
  regroup(group: Group | null, devices?: DeviceGroup | null): void;
  /** Compiles one graph that is missing for this world size, to speed up a later `regroup`. Returns whether it did. */
  compileAhead(numRanks: number): boolean;
}

export type FeatureExtractor = (images: Uint8Array, count: number, batchSize?: number) => Promise<Float32Array>;

/** A batch of pixels, or of what `Trainer.stem` made of them. */
export interface TrainingBatch extends Omit<ImageBatch, 'images'> {
  readonly images: Uint8Array | Float32Array;
  /** If the recipe has a teacher, these are its embeddings of the images, one row for each. */
  readonly teacher?: Float32Array;
}

/** A rank's flags for one step, such as "stop after it". The all-reduce combines them with a logical OR. */
export interface CommitFlags {
  /**
   * This holds the flags as 0 or 1, equally many on all ranks. After the all-reduce, one is above 0 if a rank set it.
   * The sums are not counts, because bf16 rounds them and the deterministic mode adds the flags once for each
   * micro-batch.
   */
  readonly marks: Float32Array;
  /**
   * Computes what `mark` needs from the device. It is called whenever a gradient bucket leaves, must return the same
   * promise each time, and is awaited before `mark`.
   */
  prepare?(): Promise<void>;
  /** Writes this rank's flags into `marks`. It is called just before the last all-reduce, possibly more than once. */
  mark(): void;
}

/** The gradients of a step that is not yet applied, and their measurements. */
export interface PendingStep {
  /** The mean loss over the global batch. */
  readonly loss: number;
  /** The L2 norm of all gradients that the step would apply, before clipping. */
  readonly gradientNorm: number;
  /** If the loss or a gradient is not finite, the step must be discarded. This value is the same on all ranks. */
  readonly finite: boolean;
  readonly learningRate: number;
  /** This step's FLOPs, which are fewer than `Trainer.flopsPerStep` while the backbone is frozen. */
  readonly flops?: number | null;
  /** The mean cosine between the embeddings of all different samples of the global batch. It is 1 after a collapse. */
  readonly meanBatchCosine?: number;
  /** `pastBoundary` is the fraction of negatives that satisfy the margin. `validAnchors` count towards the loss. */
  readonly statistics: {
    readonly meanPositive: number;
    readonly meanNegative: number;
    readonly pastBoundary: number;
    readonly validAnchors: number;
  };
  /**
   * This rank's timings:
   * - `forwardBackward` lasts until its last gradient was ready.
   * - `gatherWait` is the part of that in which it waited between graphs for other ranks' labels and embeddings.
   * - `allReduceWait` is the wait after the last gradient.
   * - `allReduce` is the time in which a gradient bucket was being all-reduced.
   * - `allReduceHidden` is the part of that which overlapped with the backward pass.
   */
  readonly seconds: Readonly<
    Record<'forwardBackward' | 'gatherWait' | 'allReduceWait' | 'allReduce' | 'allReduceHidden', number>
  >;
  /** The start of the step, on the clock of `performance.now()`. */
  readonly beginMs: number;
  /** The times of this rank's forward and backward passes. */
  readonly passes: readonly Pass[];
  /** This rank's collectives in the step, in their start order. A single worker has none. */
  readonly exchanges: readonly ExchangeTimes[];
  /** A sample of similarities for the dashboard, taken about once a second. It is null in the other steps. */
  readonly similarities: readonly AnchorSimilarities[] | null;
}

/** The similarities that the recipe's first loss computed for one anchor sample. */
export interface AnchorSimilarities {
  /** The similarities s_p to the anchor's positives, or to its own class weights. */
  readonly positive: readonly number[];
  /** The similarities s_n to the anchor's negatives, or to some other classes' weights. */
  readonly negative: readonly number[];
}

/** The timing of one collective, in seconds since the step's `beginMs`. */
export interface ExchangeTimes {
  readonly name: string;
  readonly kind: 'allReduce' | 'allGather' | 'reduceScatter';
  /** The stream that carried it. `bulk` overlaps with the backward pass, and `urgent` blocks the computation. */
  readonly lane: 'bulk' | 'urgent';
  /** The size of this rank's contribution in fp32. */
  readonly bytes: number;
  /** The time at which this rank's contribution was ready. */
  readonly readySeconds: number;
  /** The time at which the result arrived. */
  readonly endSeconds: number;
}

/** A trainer's complete state on the host, like the `state_dict()` of model and optimizer together. */
export interface TrainerState {
  readonly step: number;
  /** The parameters, running statistics, optimizer state and EMA, by name. */
  readonly tensors: ReadonlyMap<string, StateTensor>;
}

export interface StateTensor {
  /** The values are in row-major order. */
  readonly shape: readonly number[];
  readonly values: Float32Array;
  /** This is set if the rank has only some rows, as of a sharded head and its optimizer state. */
  readonly part?: RowRange;
}

/** A snapshot of all variables on the device. Disposing it frees the tensors that were not read. */
export interface HeldState extends Disposable {
  readonly step: number;
  readonly tensors: ReadonlyMap<string, HeldTensor>;
}

/** A snapshot of one variable on the device. */
export interface HeldTensor extends Pick<StateTensor, 'shape' | 'part'>, Disposable {
  /** Copies the value to the host without blocking the event loop, and frees it on the device. Call it at most once. */
  read(): Promise<Float32Array>;
}

/** One rank's rows of a tensor that is sharded over the ranks. */
export interface RowRange {
  readonly firstRow: number;
  /** The number of rows on all ranks together. */
  readonly totalRows: number;
  /** Each class has this many rows, and they are always on the same rank. */
  readonly rowsPerClass: number;
}
