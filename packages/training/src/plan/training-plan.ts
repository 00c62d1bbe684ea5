import { createHash } from 'node:crypto';
import type { Network } from '@circlet/backbone';
import type { Group } from '@circlet/collective';
import { memoryOf, type MemoryRecipe, type Recipe, teacherLoss } from '@circlet/recipe';
import { microBatchesAt, type Shares } from '@circlet/recipe/internal';
import type { DeviceLayout, Engine, HostBuffer, Program } from '@circlet/tensorflow';
import { matrixStacks } from '../compression/matrix-stacks.ts';
import type { Compression } from '../compression/power-sgd.ts';
import { TrainingPlanError } from '../errors.ts';
import { buildLosses, type Losses, type LossInput, specsOf } from '../objective/losses.ts';
import { type AnchorShard, shardsAnchors } from '../objective/sharded-anchors.ts';
import { buildNetwork } from './build-network.ts';
import type { StepClock } from '../optimizer/step-clock.ts';
import { assertHeadFitsTensor, type HeadPlan, planHead } from './head-plan.ts';
import { assignMicroBatches, countRows, type MicroBatchRange, microBatchRows } from './micro-batch-plan.ts';
import { buildModel, HEAD, type Model } from './model.ts';

/** A worker's rank and the world size. */
export interface Place extends Pick<Group, 'rank' | 'size'> {
  /** This is set if NCCL connects the ranks of each node. */
  readonly deviceLayout?: DeviceLayout | null;
}

export interface TrainerOptions {
  /** The engine compiles traced functions into TensorFlow graphs, like `torch.compile`. */
  readonly engine: Engine;
  /** The process group. With null, this rank trains alone, or gets its group later from `Trainer.regroup`. */
  readonly group: Group | null;
  /** Without a group, graphs are built for this rank and world size until `regroup` is called. Default: rank 0 of 1. */
  readonly place?: Place;
  readonly recipe: Recipe;
  /** The precision of `embed` and `features`. Default: fp32, so that scores and thresholds hold for the exports too. */
  readonly embedPrecision?: Recipe['precision'];
  /** The caller's own backbone, which replaces the one that `recipe.model` names. */
  readonly network?: Network;
  /** Skips drawing the initial weights, which takes seconds in a large model. `restore` or `startOver` must follow. */
  readonly skipInit?: boolean;
  /** With `skipInit`, a sharded head starts with these rows. The caller disposes of them afterwards. */
  readonly rows?: ReadonlyMap<string, HostBuffer> | undefined;
  /** The number of classes in the training data. */
  readonly numClasses: number;
  /** The number of micro-batches in the global batch. It must divide the batch, or be a multiple of the world size. */
  readonly numMicroBatches: number;
  /** Is read for every process group. With shares, `numMicroBatches` holds only for their planned world size. */
  readonly shares?: () => Shares | undefined;
  /** The length of the learning rate schedule. */
  readonly totalSteps: number;
  readonly stepsPerEpoch: number;
  /** Is read in every step, because a run learns it from its checkpoint. */
  readonly clock?: () => StepClock;
  /** To compare the ranks' weights, each step hashes 1/n of them. This is n, by default large enough to be cheap. */
  readonly numReplicaSlices?: number;
}

/**
 * How the losses over the global batch get all embeddings. These are the losses on pairs of samples, and the
 * classification losses if the head, their matrix of class weights, is sharded over the ranks.
 *
 * - `direct`: each rank executes one graph in a step, with an all-gather inside it.
 * - `cached`: some rank accumulates gradients, so all ranks use gradient caching. They compute the embeddings first,
 *   and feed the loss's gradient into a second forward and backward pass.
 * - `none`: there is no such loss.
 */
export type Gathering = 'none' | 'direct' | 'cached';

/** How a run learns from its teacher. */
export interface Distillation {
  /** `cosine` is a loss of each micro-batch, and `similarity` one of the global batch. */
  readonly loss: 'cosine' | 'similarity';
  readonly weight: number;
  readonly dimension: number;
}

/** Everything that a rank's graphs are built from. Only `rank` and what follows from it differ between ranks. */
export interface TrainingPlan {
  readonly recipe: Recipe;
  readonly model: Model;
  readonly losses: Losses;
  /** Null when no loss has class weights. */
  readonly head: HeadPlan | null;
  /** Null when the run has no teacher. */
  readonly teacher: Distillation | null;
  readonly gathering: Gathering;
  /** The cross-batch memory of the pair-level losses, or null if none uses one. */
  readonly memory: MemoryRecipe | null;
  /** This rank's anchors for the pair-level losses, or null if every rank computes all pairs. */
  readonly anchors: AnchorShard | null;
  /** The number of micro-batches in the global batch. */
  readonly numMicroBatches: number;
  /** The sizes of this rank's micro-batches, which differ by at most one. */
  readonly microBatchSizes: readonly number[];
  /** The size of a graph's micro-batches. It is the first and largest one's, unless `planOfGraph` has chosen another. */
  readonly microBatchSize: number;
  /** Whether the micro-batches of the global batch differ in size. */
  readonly sizesDiffer: boolean;
  /** Whether the ranks' graphs may differ in depth, so that their collective ops must start in the order of tracing. */
  readonly depthsDiffer: boolean;
  readonly rank: number;
  /** The micro-batches of each rank. */
  readonly ranks: readonly MicroBatchRange[];
  /** The micro-batches of this rank. */
  readonly localMicroBatches: MicroBatchRange;
  /** How often this rank executes a gradient graph in one step. */
  readonly accumulationSteps: number;
  /** Whether any rank accumulates gradients. */
  readonly accumulates: boolean;
  /** The samples in one graph: one micro-batch, or all of this rank's with SyncBatchNorm or `batch.keepActivations`. */
  readonly samplesInGraph: number;
  /** The forward passes in one graph, each with its own batch statistics and dropout mask. SyncBatchNorm has one. */
  readonly passesInGraph: number;
  /** The number of samples of the global batch that each rank embeds. */
  readonly rowCounts: readonly number[];
  /** Whether the graphs contain collective ops, such as the all-reduce of the gradients. */
  readonly hasCollectives: boolean;
  /** If this is set, NCCL performs those ops within each node. */
  readonly portsOnDevice: DeviceLayout | null;
  /** The gradients that PowerSGD compresses; null if all are all-reduced as they are. */
  readonly compression: Compression | null;
}

/**
 * Decides from the recipe and the world size how this rank computes a step: its micro-batches, its part of the head,
 * and how the losses see the global batch.
 *
 * @throws TrainingPlanError (`CIRCLET_TRAINING_PLAN`) if the recipe cannot be trained with this many workers
 */
export function planTraining(options: Omit<TrainerOptions, 'group' | 'place'>, place: Place | null): TrainingPlan {
  const { recipe, numClasses, network = buildNetwork(recipe.model, recipe.seed) } = options;
  const { rank, size } = place ?? { rank: 0, size: 1 };
  const { embeddingDimension } = network;
  const { global } = recipe.batch;
  const shares = options.shares?.();
  const numMicroBatches = microBatchesAt({ ...options, shares }, size);
  const ranks = assignMicroBatches(numMicroBatches, size);
  const localMicroBatches = ranks[rank];
  const sizesDiffer = global % numMicroBatches !== 0;
  const isResized = shares !== undefined && shares.plannedWorkers !== size;
  const countsDiffer = numMicroBatches % size !== 0;
  if (sizesDiffer && ((countsDiffer && !isResized) || numMicroBatches > global)) {
    throw new TrainingPlanError(
      `batch.global ${global} cannot be split into ${numMicroBatches} equal micro-batches; change batch.global or batch.microBatchSize`,
    );
  }
  if (localMicroBatches === undefined || (ranks.at(-1)?.count ?? 0) < 1) {
    throw new TrainingPlanError(
      `${size} workers need a micro-batch each, but the batch has only ${numMicroBatches}; use fewer workers or a smaller batch.microBatchSize`,
    );
  }
  const allRows = microBatchRows(global, numMicroBatches, size);
  const rowsOf = ({ first, count }: MicroBatchRange) => allRows.slice(first, first + count);
  const microBatchSizes = rowsOf(localMicroBatches).map(({ count }) => count);
  const microBatchSize = microBatchSizes[0] as number;
  const rowCounts = ranks.map((range) => countRows(rowsOf(range)));
  const split = {
    numMicroBatches,
    microBatchSizes,
    microBatchSize,
    sizesDiffer,
    // SyncBatchNorm runs a rank's micro-batches as one, and a CPU fuses a layer only above some size.
    depthsDiffer: sizesDiffer || (countsDiffer && (isResized || recipe.model.batchNorm === 'synchronised')),
    rank,
    ranks,
    localMicroBatches,
    rowCounts,
  };
  // At any other than the planned world size, a share has several micro-batches only because it has failed as one.
  const { graphsDiffer, ...accumulation } = planAccumulation(recipe, split, !isResized && !sizesDiffer);

  const { sampler } = recipe.data;
  const spreadImagesPerClass =
    recipe.batch.spreadClasses === true && typeof sampler !== 'string' ? sampler.K : undefined;
  const losses = buildLosses(recipe.losses, {
    numClasses,
    embeddingDimension,
    seed: recipe.seed,
    spreadImagesPerClass,
  });
  assertLossesFit(recipe, losses);
  const memory = checkedMemory(recipe, numClasses);
  const weightsPerClass = losses.classLevel[0]?.loss.weightsPerClass ?? 1;
  const head = losses.classLevel.length === 0 ? null : planHead(recipe, numClasses, rank, size, weightsPerClass);
  if (head !== null) assertHeadFitsTensor(head, embeddingDimension, options.engine.usesGpu === true);
  const teacher = planDistillation(recipe);
  const gathering =
    batchLossInputs({ losses, head, teacher }).length === 0 ? 'none' : accumulation.accumulates ? 'cached' : 'direct';

  // Ranks can divide a pair loss's anchors only if their graphs are alike. Otherwise their collective ops, which start
  // in the order of their depth in the graph, could start in different orders.
  const canShardAnchors = size > 1 && !graphsDiffer && losses.pairLevel.some(({ isPerAnchor }) => isPerAnchor);
  const model = buildModel(network, recipe, head, specsOf([...losses.pairLevel, ...losses.classLevel]));
  const anchors = canShardAnchors && shardsAnchors(recipe, memory?.size ?? 0) ? { rank, rowCounts } : null;
  // Deterministic mode sums the gradients outside the graph, so even a single rank needs collective ops.
  const hasCollectives = size > 1 || recipe.deterministic;
  const compression = size > 1 ? planCompression(recipe, model, head) : null;
  return {
    recipe,
    model,
    losses,
    head,
    teacher,
    gathering,
    memory,
    anchors,
    ...split,
    ...accumulation,
    hasCollectives,
    portsOnDevice: size > 1 ? (place?.deviceLayout ?? null) : null,
    compression,
  };
}

/** Returns the plan of one of the graphs that a rank runs in a step. */
export function planOfGraph(plan: TrainingPlan, graphIndex: number): TrainingPlan {
  const size = plan.microBatchSizes[graphIndex] as number;
  const sized = size === plan.microBatchSize ? plan : { ...plan, microBatchSize: size, samplesInGraph: size };
  // A rank that accumulates one micro-batch more than others has no partners for its SyncBatchNorm.
  const isExtra = graphIndex < plan.accumulationSteps - (plan.ranks.at(-1) as MicroBatchRange).count;
  if (!isExtra || !syncsBatchNorm(plan)) return sized;
  return { ...sized, recipe: { ...plan.recipe, model: { ...plan.recipe.model, batchNorm: 'per-shard' } } };
}

/** Tells whether every forward pass communicates, and not only a step's last graph. */
export function syncsBatchNorm({ recipe, hasCollectives }: TrainingPlan): boolean {
  return hasCollectives && recipe.model.batchNorm === 'synchronised';
}

/**
 * A rank with 3 micro-batches of 32 samples computes a step in one of three ways:
 * - With SyncBatchNorm it runs its graph once, with one forward pass of 96 samples.
 * - With `batch.keepActivations` it runs it once, with 3 passes of 32. A rank with 2 then has a different graph.
 * - By default it runs it 3 times, and accumulates the gradients.
 *
 * @param mayRunAtOnce - If this is false, the rank accumulates in any case. SyncBatchNorm then spans one micro-batch of
 * each rank, as in PyTorch.
 */
function planAccumulation(
  recipe: Recipe,
  split: Pick<TrainingPlan, 'numMicroBatches' | 'microBatchSize' | 'ranks' | 'localMicroBatches'>,
  mayRunAtOnce: boolean,
): Pick<TrainingPlan, 'accumulationSteps' | 'samplesInGraph' | 'passesInGraph' | 'accumulates'> & {
  graphsDiffer: boolean;
} {
  const { numMicroBatches, microBatchSize, ranks } = split;
  const { count } = split.localMicroBatches;
  if (mayRunAtOnce && recipe.model.batchNorm === 'synchronised') {
    return {
      accumulationSteps: 1,
      samplesInGraph: count * microBatchSize,
      passesInGraph: 1,
      accumulates: false,
      graphsDiffer: false,
    };
  }
  // Deterministic mode accumulates single micro-batches, so that the bits do not depend on the world size.
  if (mayRunAtOnce && recipe.batch.keepActivations && !recipe.deterministic) {
    const graphsDiffer = numMicroBatches % ranks.length !== 0;
    return {
      accumulationSteps: 1,
      samplesInGraph: count * microBatchSize,
      passesInGraph: count,
      accumulates: false,
      graphsDiffer,
    };
  }
  const accumulates = recipe.deterministic || ranks.some((range) => range.count > 1);
  return {
    accumulationSteps: count,
    samplesInGraph: microBatchSize,
    passesInGraph: 1,
    accumulates,
    graphsDiffer: false,
  };
}

function assertLossesFit(recipe: Recipe, losses: Losses): void {
  if (new Set(losses.pairLevel.map(({ input }) => input)).size > 1) {
    throw new TrainingPlanError(
      'some pair-level losses take embeddings and others take features; give them all the same input',
    );
  }
  if (recipe.freezeBackbone.steps > 0 && losses.classLevel.length === 0) {
    throw new TrainingPlanError(
      'freezeBackbone trains only class weights, but there is no class-level loss; set freezeBackbone.steps to 0',
    );
  }
}

function checkedMemory(recipe: Recipe, numClasses: number): MemoryRecipe | null {
  const memory = memoryOf(recipe);
  if (memory !== null && numClasses > MAX_REMEMBERED_CLASSES) {
    throw new TrainingPlanError(
      `a cross-batch memory stores labels as float32 and supports at most ${MAX_REMEMBERED_CLASSES} classes, but the data has ${numClasses}; set the losses' memory to null`,
    );
  }
  return memory;
}

function planDistillation(recipe: Recipe): Distillation | null {
  const { teacher, model } = recipe;
  const loss = teacherLoss(recipe);
  if (teacher == null || loss === null) return null;
  return { loss, weight: teacher.weight, dimension: teacher.dimension ?? model.embeddingDimension };
}

function planCompression({ collective }: Recipe, model: Model, head: HeadPlan | null): Compression | null {
  const matrixRank = collective.powerSGD?.rank;
  if (matrixRank === undefined) return null;
  const stacks = matrixStacks(allReducedParameters({ model, head }), matrixRank);
  return stacks.length === 0 ? null : { rank: matrixRank, stacks };
}

/** Returns the parameters whose gradients are all-reduced. The gradient of a sharded head stays on its worker. */
export function allReducedParameters({ model, head }: Pick<TrainingPlan, 'model' | 'head'>): Model['parameters'] {
  return model.parameters.filter(({ name, trainable }) => trainable && !(name === HEAD && head?.sharded === true));
}

/**
 * Hashes what all ranks must agree on before the first step. Ranks with different numbers of micro-batches have
 * different graphs, so only the graphs' collective ops and their order are included.
 */
export function planHash({ recipe, numMicroBatches, model, head, losses }: TrainingPlan, lastGraph: Program): string {
  const collectives = lastGraph.ports.map(({ name, kind, lane, numElements }) => [
    name,
    kind,
    lane,
    kind === 'allGather' ? 0 : numElements, // The ranks may contribute different numbers of rows.
  ]);
  // Each rank has its own number of rows of a sharded head, so `numClasses` is hashed instead.
  const parameters = model.parameters.map(({ name, shape }) => [name, name === HEAD ? shape.slice(1) : shape]);
  const numClasses = head?.numClasses ?? 0;
  const hash = createHash('sha256').update(
    JSON.stringify({ recipe, numMicroBatches, numClasses, parameters, collectives }),
  );
  // Initial weights that a plugin brings do not follow from the recipe, and replicas must start equal.
  for (const { initializer } of [...model.network.parameters, ...specsOf([...losses.pairLevel, ...losses.classLevel])])
    if (initializer.kind === 'values') hash.update(initializer.values);
  for (const { initial } of model.network.buffers) if (typeof initial !== 'number') hash.update(initial);
  return hash.digest('hex');
}

/** Returns the outputs that the losses over the global batch take: `embeddings`, or `features` before a BNNeck. */
export function batchLossInputs(plan: Pick<TrainingPlan, 'losses' | 'head' | 'teacher'>): LossInput[] {
  const { losses, head, teacher } = plan;
  const inputs = [...losses.pairLevel, ...(head?.sharded === true ? losses.classLevel : [])].map(({ input }) => input);
  return [...new Set<LossInput>(teacher?.loss === 'similarity' ? [...inputs, 'embeddings'] : inputs)];
}

/** float32 represents every integer up to this one exactly. */
const MAX_REMEMBERED_CLASSES: number = 2 ** 24;
