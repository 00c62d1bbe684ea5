import { isInstance } from '@circlet/common/internal/realms';
import type { DeviceLayout } from '@circlet/tensorflow';
import { compressionState, defaultStartStep } from './compression/compression-state.ts';
import { embedder } from './embedder.ts';
import { TrainingPlanError } from './errors.ts';
import { specsOf } from './objective/losses.ts';
import { optimizerStep } from './optimizer/optimizer-step.ts';
import { assertLayersExist } from './optimizer/parameter-groups.ts';
import { scheduleFactor } from './optimizer/schedule.ts';
import { UNSHIFTED_CLOCK } from './optimizer/step-clock.ts';
import { memoryWith } from './plan/estimate-memory.ts';
import { wantsNccl } from './plan/fusion.ts';
import { numValues, withBlankWeights, withFrozenBackbone } from './plan/model.ts';
import { allReducedParameters, planTraining, type TrainerOptions, type TrainingPlan } from './plan/training-plan.ts';
import { replicaHashes } from './replica/replica-hashes.ts';
import { withViews } from './state/flat-variables.ts';
import { shardedHead } from './state/shard.ts';
import { holdVariables, isOfHead, readHeld, stateHash, writeVariables } from './state/trainer-state.ts';
import { averageName, createVariables } from './state/variables.ts';
import { Prefetcher } from './step/batch-feed.ts';
import {
  type GradientOptions,
  type GradientStep,
  gradientStep,
  type Groups,
  type StepGradients,
} from './step/gradient-step.ts';
import { disposeAll } from './step/host-arrays.ts';
import { INITIAL_SCALING, LOSS_SCALING, lossScaling } from './step/loss-scaling.ts';
import { trainingModeEmbedder } from './step/training-mode-embedder.ts';
import { programStore } from './step/program-store.ts';
import type { PendingGradients } from './step/read-gradients.ts';
import { compileNext, stepPrograms } from './step/step-programs.ts';
import type { HeldState, Trainer, TrainingBatch } from './trainer.ts';

/**
 * Training has up to three phases, each with its own graphs. The backbone may be `frozen` for the first steps, and a
 * run with PowerSGD sends `uncompressed` gradients until its start step. All other steps are `regular`.
 */
type Phase = 'frozen' | 'uncompressed' | 'regular';

type StepCalls = Pick<GradientOptions, 'signal' | 'commitFlags' | 'upcoming'>;

/** A step whose gradients are computed, and which is not yet applied or discarded. */
interface Pending extends PendingGradients {
  /** With Partial FC, the rows of the class weights that this step sampled. */
  readonly headRows: StepGradients['headRows'];
  /** The global batch's labels and embeddings for the cross-batch memory, if the recipe has one. */
  readonly batch: StepGradients['batch'];
  /** The loss scale with which the gradients were computed. */
  readonly lossScale: number;
}

/**
 * Creates one rank's trainer, which owns the weights. A step has two halves: `gradients` is like `loss.backward()` and
 * changes nothing, and `apply` is like `optimizer.step()`. The initial weights follow from the recipe's seed, so all
 * ranks start equal without a broadcast.
 *
 * @throws TrainingPlanError (`CIRCLET_TRAINING_PLAN`) if the recipe cannot be trained with this number of workers
 */
export function createTrainer(options: TrainerOptions): Trainer {
  const { group, recipe, totalSteps, stepsPerEpoch, clock = () => UNSHIFTED_CLOCK } = options;
  // The engine compiles and runs graphs. Views let it treat the parts of a flat buffer as separate parameters.
  const engine = withViews(options.engine);
  // The plan holds what follows from the recipe and the world size, such as this rank's classes. Until there is a
  // process group, `place` gives the expected rank and world size.
  let plan = planTraining(options, group ?? options.place ?? null);
  // A trainer that only embeds has one placeholder class, and lacks the parameters of a plugin's loss.
  if (options.numClasses > 1) assertLayersExist(recipe, plan.model);
  const isSharded = (name: string): boolean => plan.head?.sharded === true && isOfHead(name);
  const variables =
    options.skipInit === true
      ? createVariables(engine, plan.model, recipe, withBlankWeights(plan.model), /* isLarge */ isSharded, options.rows)
      : createVariables(engine, plan.model, recipe);
  const optimizer = optimizerStep(engine, plan, variables, clock);
  const embed = embedder(engine, recipe, plan.model, variables, options.embedPrecision ?? 'fp32');
  const trainingMode = trainingModeEmbedder(engine, recipe, plan.model, variables);
  const replicated = variables.all().filter(({ name }) => !isSharded(name));
  const sharded = variables.all().filter(({ name }) => isSharded(name));
  const place = { rank: plan.rank, size: plan.ranks.length };
  // Ranks compare hashes of the replicated variables, one slice at a time, to detect that their copies have diverged.
  const replica = replicaHashes(engine, replicated, options.numReplicaSlices);
  const scaling = lossScaling(variables.scaling[LOSS_SCALING]);
  const compression = compressionState(engine, recipe.seed);
  const prefetcher = new Prefetcher(engine);
  let step = 0;

  // The gradient graphs are compiled lazily, because the process group may not exist yet. `store` caches those of recent
  // world sizes, and `stepsByPhase` runs them in the current group.
  const store = programStore();
  let groups: Groups = { group, devices: null };
  // Until NCCL has been tried, the graphs that are compiled ahead expect it to work, on one node.
  let deviceLayout: DeviceLayout | null = wantsNccl(recipe, engine) ? { numShares: null } : null;
  let stepsByPhase: Partial<Record<Phase, GradientStep>> = {};
  const gradientStepFor = (phasePlan: TrainingPlan, phase: Phase): GradientStep =>
    (stepsByPhase[phase] ??= gradientStep(store, phasePlan, stepPrograms(engine, phasePlan, variables), groups));

  /** Takes a snapshot of the variables, which `readHeld` later copies to the host. */
  const hold = (only?: 'replicated'): HeldState =>
    holdVariables(only === undefined ? variables.all() : replicated, plan.head, step);

  /** Runs the frozen layers on pixels. A Float32Array already holds their output. */
  const withFeatures = async (microBatches: readonly TrainingBatch[]): Promise<TrainingBatch[]> => {
    const batches: TrainingBatch[] = [];
    for (const { images, ...rest } of microBatches) {
      const features = isInstance(images, Float32Array) ? images : await embed.stem(images, rest.labels.length);
      batches.push({ ...rest, images: features });
    }
    return batches;
  };

  const pendingOf = ({ statistics, squaredNorms, ...results }: StepGradients, lossScale: number): Pending => {
    const gradientNorm = Math.sqrt(squaredNorms.head + squaredNorms.backbone);
    const [meanPositive = 0, meanNegative = 0, pastBoundary = 0, validAnchors = 0] = statistics;
    return {
      ...results,
      groups: variables.groups,
      gradientNorm,
      backboneNorm: Math.sqrt(squaredNorms.backbone),
      // The loss and the norm have the same bits on all ranks, so all skip the same steps.
      finite: Number.isFinite(results.loss) && Number.isFinite(gradientNorm),
      learningRate:
        recipe.optimizer.learningRate * scheduleFactor(recipe.schedule, step, { totalSteps, stepsPerEpoch }, clock()),
      statistics: { meanPositive, meanNegative, pastBoundary, validAnchors },
      lossScale,
    };
  };

  const gradientsIn = async (phase: Phase, batches: readonly TrainingBatch[], calls: StepCalls): Promise<Pending> => {
    const phasePlan = planOfPhase(plan, phase);
    const compressionInputs =
      phasePlan.compression === null ? {} : compression.inputs(phasePlan.compression, phasePlan.ranks.length);
    const { run, flops } = gradientStepFor(phasePlan, phase);
    // If fp16 gradients overflow, the step is repeated with half the loss scale.
    for (let { scale } = scaling; ; scale /= 2) {
      const stepOptions = { ...calls, step, lossScale: scale, compressionInputs, prefetcher };
      const pending = { ...pendingOf(await run(batches, stepOptions), scale), flops };
      // A smaller scale cannot help if the loss itself is not finite, or if the scale is already 1.
      if (pending.finite || !Number.isFinite(pending.loss) || !(scale > 1)) return pending;
      disposeAll(pending.tensors);
    }
  };

  const head = plan.head?.sharded === true ? shardedHead(engine, sharded, plan.head, place) : undefined;
  return {
    get step() {
      return step;
    },
    numParameters: numParameters(plan),
    gradientShapes: allReducedParameters(plan).map(({ shape }) => shape),
    get flopsPerStep() {
      return gradientStepFor(plan, 'regular').flops;
    },
    get planHash() {
      return gradientStepFor(plan, 'regular').planHash;
    },
    estimateBytes: () => memoryWith(plan, gradientStepFor(plan, 'regular').peakBytes),
    regroup(next, devices = null) {
      if (next !== null && next.size > 1) deviceLayout = devices?.layout ?? null;
      plan = planTraining(options, next && { rank: next.rank, size: next.size, deviceLayout });
      groups = { group: next, devices };
      stepsByPhase = {};
      store.trim();
      prefetcher[Symbol.dispose]();
    },
    // This compiles one missing graph for another world size, to speed up a later resize, and returns whether it did.
    compileAhead(size) {
      try {
        const programs = layoutsAfterResize(deviceLayout, size - plan.ranks.length)
          .flatMap((layout) => ranksAfterResize(plan, size).map((rank) => ({ rank, size, deviceLayout: layout })))
          .map((resized) => planTraining(options, resized))
          .map((resized) => planOfPhase(resized, phaseAt(resized, step, totalSteps)))
          .map((phasePlan) => stepPrograms(engine, phasePlan, variables));
        return compileNext(store, programs);
      } catch (error) {
        // The recipe has no plan for this world size. `regroup` reports that if it ever happens.
        if (error instanceof TrainingPlanError) return false;
        throw error;
      }
    },
    async gradients(microBatches, signal, commitFlags, upcoming): Promise<Pending> {
      const batches = plan.model.stem === null ? microBatches : await withFeatures(microBatches);
      const thawStep = recipe.freezeBackbone.steps;
      // Only at its start can a run turn XLA off or take a smaller memory plan, so it tries the whole backward pass then.
      if (step === 0 && engine.usesGpu === true && thawStep > 0 && thawStep < totalSteps)
        disposeAll((await gradientsIn(phaseAt(plan, thawStep, totalSteps), batches, { signal })).tensors);
      return await gradientsIn(phaseAt(plan, step, totalSteps), batches, { signal, commitFlags, upcoming });
    },
    async apply(pending) {
      const { headRows, batch, lossScale, learningRate, gradientNorm, backboneNorm } = pending as Pending;
      // PowerSGD keeps its new state from the step's tensors, and the rest goes to the optimizer.
      const tensors = compression.commit((pending as Pending).tensors);
      // The embedder caches weights for evaluation. Those of the trainable layers are about to become stale.
      embed.invalidate('trainable');
      await optimizer.run({ ...tensors, ...headRows, ...batch }, { step, learningRate, gradientNorm, backboneNorm });
      scaling.applied(lossScale);
      disposeAll(tensors);
      step += 1;
    },
    discard: (pending) => disposeAll((pending as Pending).tensors),
    embed: (images, count, batchSize) => embed.run(images, count, batchSize),
    features: (images, count) => embed.features(images, count),
    stem: plan.model.stem === null ? undefined : embed.stem,
    // Without running statistics the two modes differ only by dropout.
    embedInTrainingMode: (images, count) => (plan.model.buffers.length === 0 ? embed : trainingMode).run(images, count),
    snapshot: (only) => readHeld(hold(only)),
    hold,
    head,
    restore(state) {
      embed.invalidate('all');
      writeVariables(sharded.some(({ name }) => state.tensors.has(name)) ? variables.all() : replicated, state.tensors);
      scaling.restored(state.tensors);
      compression.reset();
      step = state.step;
      return Promise.resolve();
    },
    loadWeights(tensors) {
      embed.invalidate('all');
      // The moving average (EMA) of each weight restarts from the loaded value.
      const averages = [...tensors].map(([name, tensor]) => [averageName(name), tensor] as const);
      const withAverages = new Map([...averages, ...tensors]);
      const named = variables.all().filter(({ name }) => withAverages.has(name));
      writeVariables(named, withAverages);
    },
    startOver() {
      embed.invalidate('all');
      variables.reset();
      compression.reset();
      // The loss scaler keeps a copy of its variable, [scale, steps since it changed], which must be reset too.
      scaling.restored(new Map([[LOSS_SCALING, { shape: [2], values: Float32Array.from(INITIAL_SCALING) }]]));
      step = 0;
    },
    replica,
    weightsHash: async () => stateHash(await readHeld(hold('replicated'))),
    [Symbol.asyncDispose]() {
      head?.freeReserve();
      for (const part of [prefetcher, store, optimizer, embed, trainingMode, replica, compression, variables])
        part?.[Symbol.dispose]();
      return Promise.resolve();
    },
  };
}

function phaseAt({ recipe, compression }: TrainingPlan, step: number, totalSteps: number): Phase {
  if (step < recipe.freezeBackbone.steps) return 'frozen';
  const firstCompressedStep = recipe.collective.powerSGD?.startStep ?? defaultStartStep(totalSteps);
  return compression !== null && step < firstCompressedStep ? 'uncompressed' : 'regular';
}

function planOfPhase(plan: TrainingPlan, phase: Phase): TrainingPlan {
  if (phase === 'frozen')
    return { ...plan, model: withFrozenBackbone(plan.model, plan.recipe.freezeBackbone), compression: null };
  return phase === 'uncompressed' ? { ...plan, compression: null } : plan;
}

/** A rank falls by one for each lost worker below it. If 2 of 8 workers are lost, rank 5 becomes 5, 4 or 3. */
function ranksAfterResize(plan: TrainingPlan, worldSize: number): number[] {
  const numLost = Math.max(0, plan.ranks.length - worldSize);
  const candidates = Array.from({ length: numLost + 1 }, (_, numLostBelow) => plan.rank - numLostBelow);
  return candidates.filter((rank) => rank >= 0 && rank < worldSize);
}

/** The ranks that come or go may be those of the smallest node, or of another. */
function layoutsAfterResize(layout: DeviceLayout | null, change: number): (DeviceLayout | null)[] {
  return layout?.numShares == null ? [layout] : [{ numShares: Math.max(1, layout.numShares + change) }, layout];
}

/** Counts the parameters of the whole model, including other ranks' rows of a sharded head. */
function numParameters({ model: { network }, head, losses }: TrainingPlan): number {
  const ofLosses = specsOf([...losses.pairLevel, ...losses.classLevel]).filter(({ trainable }) => trainable);
  return numValues([...network.parameters, ...ofLosses]) + (head?.totalRows ?? 0) * network.embeddingDimension;
}
