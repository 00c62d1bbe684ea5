import type { OptimizerRecipe, Recipe } from '@circlet/recipe';
import { optimizerOf } from '@circlet/recipe/internal';
import type { DeviceTensor, Engine, HostArray, Program, ProgramScope, TensorSpec } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { memoryStep } from '../objective/cross-batch-memory.ts';
import { NUM_STATISTICS } from '../objective/objective.ts';
import { usesXla } from '../plan/fusion.ts';
import { HEAD, type Model, numValues, withFrozenBackbone } from '../plan/model.ts';
import type { TrainingPlan } from '../plan/training-plan.ts';
import { averageName, BUFFERS, slotNames, type TrainingVariables } from '../state/variables.ts';
import {
  gradientName,
  gradientShape,
  HEAD_ROWS,
  headRowsInput,
  TOTALS,
  totalsLength,
} from '../step/gradient-programs.ts';
import { pack, unpack } from '../step/packing.ts';
import type { ParameterGroup } from './parameter-groups.ts';
import { backboneUpdates, type StepClock, UNSHIFTED_CLOCK } from './step-clock.ts';
import { updateGroup, type UpdateScalars } from './update-group.ts';

export interface StepValues {
  /** The number of this step, from 0. */
  readonly step: number;
  readonly learningRate: number;
  /** The L2 norm before clipping. It has the same bits on all ranks. */
  readonly gradientNorm: number;
  /** The same norm without the class weights. */
  readonly backboneNorm: number;
}

/** Circlet's `optimizer.step()`. It is the only part of a training step that changes any state. */
export interface OptimizerStep extends Disposable {
  /**
   * Updates the weights, the running statistics, the losses' buffers, the EMA and the cross-batch memory.
   *
   * @param inputs - One gradient for each parameter group, and the other results of the gradient step. They are not disposed.
   */
  run(inputs: Readonly<Record<string, DeviceTensor | HostArray>>, values: StepValues): Promise<void>;
}

/** PyTorch's default: running ← 0.9 · running + 0.1 · batch. */
const BATCH_NORM_MOMENTUM = 0.1;

/** Compiles the graphs that change the training state. */
export function optimizerStep(
  engine: Engine,
  plan: TrainingPlan,
  variables: TrainingVariables,
  clock: () => StepClock = () => UNSHIFTED_CLOCK,
): OptimizerStep {
  const { optimizer, freezeBackbone, movingAverage } = plan.recipe;
  const headGroups = variables.groups.filter(({ isFrozenAtStart }) => !isFrozenAtStart);
  const frozenPlan = { ...plan, model: withFrozenBackbone(plan.model, freezeBackbone) };
  const updateAll = compileUpdate(engine, 'apply-all', plan, variables, variables.groups);
  const updateHead =
    freezeBackbone.steps > 0 ? compileUpdate(engine, 'apply-head', frozenPlan, variables, headGroups) : null;
  const updateEma = movingAverage === null ? null : compileEma(engine, movingAverage, plan, variables);
  const updateMemory = memoryStep(engine, plan, variables.memory);
  return {
    async run(inputs, values) {
      const { step } = values;
      const update = updateHead !== null && step < freezeBackbone.steps ? updateHead : updateAll;
      // Like PyTorch, Adam counts each parameter's own updates. The classifier is updated in every step, and a frozen
      // backbone's count starts when it is unfrozen.
      const headCount = step + 1 - clock().headStart;
      const backboneCount = backboneUpdates(clock(), freezeBackbone.steps, step) + 1;
      const [headScale, backboneScale] = gradientScales(optimizer, values);
      const scalars = Float32Array.of(
        ...scalarValues(optimizer, values.learningRate, headScale, headCount),
        ...scalarValues(optimizer, values.learningRate, backboneScale, backboneCount),
      );
      await update.run({ ...inputs, scalars });
      await updateEma?.run(
        movingAverage?.warmup === true ? { factors: warmEmaFactors(movingAverage.decay, step) } : {},
      );
      await updateMemory?.run(inputs, step);
    },
    [Symbol.dispose]() {
      for (const program of [updateAll, updateHead, updateEma, updateMemory]) program?.[Symbol.dispose]();
    },
  };
}

/** Returns the factors by which clipping shrinks the gradients, with the formula of torch.nn.utils.clip_grad_norm_. */
function gradientScales(
  { clipNorm, clipHead = true }: OptimizerRecipe,
  { gradientNorm, backboneNorm }: StepValues,
): [head: number, backbone: number] {
  const scale = clipNorm === null ? 1 : Math.min(1, clipNorm / ((clipHead ? gradientNorm : backboneNorm) + 1e-6));
  return [clipHead ? scale : 1, scale];
}

/** Returns the numbers that change from step to step. They are one input vector, which costs one copy and needs no new graph. */
function scalarValues(
  optimizer: OptimizerRecipe,
  learningRate: number,
  gradientScale: number,
  numUpdates: number,
): number[] {
  const corrections = optimizerOf(optimizer).biasCorrections.map((correction) => correction(optimizer, numUpdates));
  return [learningRate, gradientScale, numUpdates, ...corrections];
}

/** Compiles the update of parameter groups and running statistics. */
function compileUpdate(
  engine: Engine,
  name: string,
  plan: TrainingPlan,
  variables: TrainingVariables,
  groups: readonly ParameterGroup[],
): Program {
  const { model, recipe } = plan;
  const float32 = (shape: readonly number[]): TensorSpec => ({ shape, dtype: 'float32' });
  const xla = usesXla(recipe, engine);
  // The fused Adam kernel is used only on CPUs without XLA. It rounds differently, so deterministic runs avoid it.
  const allowsFusedAdam = engine.usesGpu !== true && !recipe.deterministic && !xla;
  return engine.compile({
    name,
    precision: 'fp32',
    ports: false,
    xla,
    inputs: {
      // The classifier's scalars come first, and then the backbone's.
      scalars: float32([2 * scalarValues(recipe.optimizer, 0, 1, 1).length]),
      [TOTALS]: float32([totalsLength(model)]),
      ...Object.fromEntries(groups.map((group) => [gradientName(group.name), float32(gradientShape(plan, group))])),
      ...headRowsInput(plan),
    },
    variables: variables.storage([
      ...groups.flatMap((group) => [group.name, ...slotNames(recipe.optimizer, group.name)]),
      ...(model.buffers.length === 0 ? [] : [BUFFERS]),
      ...model.lossBuffers.map(({ name }) => name),
    ]),
    body(scope) {
      updateGroups(recipe, groups, allowsFusedAdam, scope);
      if (model.buffers.length > 0) updateRunningStatistics(model, scope);
      if (model.lossBuffers.length > 0) updateLossBuffers(model, scope);
      return {};
    },
  });
}

function updateGroups(
  recipe: Recipe,
  groups: readonly ParameterGroup[],
  allowsFusedAdam: boolean,
  scope: ProgramScope,
): void {
  const { inputs } = scope;
  const [headScalars, backboneScalars] = unpackScalars(inputs['scalars'] as tf.Tensor);
  for (const group of groups) {
    const isHead = group.name === HEAD;
    // Layers that are never frozen have had as many updates as the classifier, but are clipped with the backbone.
    const { gradientScale } = isHead ? headScalars : backboneScalars;
    const shared = group.isFrozenAtStart ? backboneScalars : headScalars;
    const learningRate = group.rateFactor === 1 ? shared.learningRate : tf.mul(shared.learningRate, group.rateFactor);
    const gradient = inputs[gradientName(group.name)] as tf.Tensor;
    // With Partial FC, a step updates only K sampled rows of the classifier.
    const rows_K = isHead ? (inputs[HEAD_ROWS] as tf.Tensor1D | undefined) : undefined;
    const scalars = { ...shared, learningRate, gradientScale };
    updateGroup(recipe.optimizer, { group, gradient, scalars, rows_K, allowsFusedAdam }, scope);
  }
}

function scalarAt(vector: tf.Tensor, index: number): tf.Tensor {
  return tf.reshape(tf.slice(vector, index, 1), []);
}

function unpackScalars(vector: tf.Tensor): [head: UpdateScalars, backbone: UpdateScalars] {
  const length = vector.size / 2;
  const scalarsAt = (offset: number): UpdateScalars => {
    const [learningRate, gradientScale, step, ...corrections] = Array.from({ length }, (_, index) =>
      scalarAt(vector, offset + index),
    );
    return { learningRate, gradientScale, step, corrections } as UpdateScalars;
  };
  return [scalarsAt(0), scalarsAt(length)];
}

/** Moves the running statistics towards the batch statistics, which were averaged over all ranks together with the loss. */
function updateRunningStatistics(model: Model, { inputs, variables, assign }: ProgramScope): void {
  const { buffers, frozenBuffers, network } = model;
  const batch = tf.slice(inputs[TOTALS] as tf.Tensor1D, 1 + NUM_STATISTICS, numValues(buffers));
  const momenta = network.buffers.map(({ name, momentum = BATCH_NORM_MOMENTUM }) =>
    frozenBuffers.has(name) ? 0 : momentum,
  );
  // This expands one factor for each buffer to the flat vector of all buffers. Equal factors need only a scalar.
  const perValue = (factors: readonly number[]): tf.Tensor | number =>
    new Set(factors).size === 1
      ? (factors[0] as number)
      : pack(buffers.map(({ shape }, index) => tf.fill([...shape], factors[index] as number)));
  const kept = tf.mul(variables[BUFFERS] as tf.Tensor, perValue(momenta.map((momentum) => 1 - momentum)));
  assign(BUFFERS, tf.add(kept, tf.mul(batch, perValue(momenta))));
}

/** Adds the changes that the losses assigned, which were all-reduced together with the loss. */
function updateLossBuffers(model: Model, { inputs, variables, assign }: ProgramScope): void {
  const { buffers, lossBuffers } = model;
  const packed = tf.slice(
    inputs[TOTALS] as tf.Tensor1D,
    1 + NUM_STATISTICS + numValues(buffers),
    numValues(lossBuffers),
  );
  const changes = unpack(packed, lossBuffers);
  lossBuffers.forEach(({ name }, index) =>
    assign(name, tf.add(variables[name] as tf.Tensor, changes[index] as tf.Tensor)),
  );
}

/** Returns the factors on the EMA and on the weights, with the warm-up of TensorFlow's ExponentialMovingAverage. */
function warmEmaFactors(decay: number, step: number): Float32Array {
  const current = Math.min(decay, (1 + step) / (10 + step));
  return Float32Array.of(current, 1 - current);
}

/** Compiles ema ← decay · ema + (1 − decay) · weights. It is a separate graph, because a graph does not see its own assignments. */
function compileEma(
  engine: Engine,
  { decay, warmup, buffers }: NonNullable<Recipe['movingAverage']>,
  { model, recipe }: TrainingPlan,
  variables: TrainingVariables,
): Program {
  const names = variables.groups.map(({ name }) => name);
  if (buffers === true && model.buffers.length > 0) names.push(BUFFERS);
  return engine.compile({
    name: 'average',
    precision: 'fp32',
    ports: false,
    xla: usesXla(recipe, engine),
    inputs: warmup === true ? { factors: { shape: [2], dtype: 'float32' } } : {},
    variables: variables.storage([...names, ...names.map(averageName)]),
    body(scope) {
      const { factors } = scope.inputs;
      const [kept, added] = factors === undefined ? [decay, 1 - decay] : [scalarAt(factors, 0), scalarAt(factors, 1)];
      for (const name of names) {
        const [ema, weights] = [scope.variables[averageName(name)], scope.variables[name]] as [tf.Tensor, tf.Tensor];
        scope.assign(averageName(name), tf.add(tf.mul(ema, kept), tf.mul(weights, added)));
      }
      return {};
    },
  });
}
