import { fusible } from '@circlet/ops';
import type { OptimizerRecipe } from '@circlet/recipe';
import type { ProgramScope } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { slotName } from '../state/variables.ts';
import type { ParameterGroup } from './parameter-groups.ts';

type Sgd = Extract<OptimizerRecipe, { kind: 'sgd' }>;
type Adam = Extract<OptimizerRecipe, { beta1: number }>;

/** The scalars that the update of one parameter group needs. */
export interface UpdateScalars {
  readonly learningRate: tf.Tensor;
  /** The factor by which clipping shrinks the gradient. */
  readonly gradientScale: tf.Tensor;
  /** Adam's step count t, from 1. */
  readonly step: tf.Tensor;
  /** Adam's 1 / (1 − β₁ᵗ). */
  readonly firstCorrection: tf.Tensor;
  /** Adam's √(1 − β₂ᵗ). */
  readonly secondCorrection: tf.Tensor;
}

export interface Update {
  readonly group: ParameterGroup;
  /** The gradient before clipping. */
  readonly gradient: tf.Tensor;
  readonly scalars: UpdateScalars;
  /** With Partial FC, the indices of the K sampled classes. Other classes' weights and state do not change. */
  readonly rows_K: tf.Tensor1D | undefined;
  /** Whether Adam may use TensorFlow's in-place op. */
  readonly allowsFusedAdam: boolean;
}

/**
 * TensorFlow's Adam op divides a tensor among threads in whole SIMD vectors only if its size is a multiple of this. Otherwise workers
 * with different thread counts could round differently, and their replicas would diverge.
 */
const SIMD_VALUES = 16;

/** Adds the elementwise ops that update one parameter group and its optimizer state ("slots") to a traced graph. */
export function updateGroup(optimizer: OptimizerRecipe, update: Update, scope: ProgramScope): void {
  const { group, scalars, rows_K } = update;
  // The in-place ops serve one whole parameter: neither sampled rows, nor a flat group (many small ones in a vector).
  const inPlace = !group.isFlat && rows_K === undefined;
  // `fusible` lets XLA fuse the ops into few kernels.
  fusible(() => {
    const gradient = optimizer.clipNorm === null ? update.gradient : tf.mul(update.gradient, scalars.gradientScale);
    const clipped = { ...update, gradient };
    // `decayFloor` exempts tiny rows of the class weights from decay, because their gradient grows as they shrink.
    // The fused op has one decay for all rows.
    const canFuseAdam = update.allowsFusedAdam && group.decayFloor === undefined && gradient.size % SIMD_VALUES === 0;
    if (optimizer.kind === 'sgd') (inPlace ? sgdInPlace : sgd)(optimizer, clipped, scope);
    else if (inPlace && canFuseAdam) adamInPlace(optimizer, clipped, scope);
    else adam(optimizer, clipped, scope);
  });
}

/** SGD with momentum, as `torch.optim.SGD` computes it. */
function sgd({ momentum, nesterov }: Sgd, update: Update, scope: ProgramScope): void {
  const { name } = update.group;
  const { read, write } = accessOf(update, scope);
  const weights = read(name);
  const gradient = withL2Decay(update.gradient, () => weights, update.group);
  const buffer = tf.add(tf.mul(read(slotName('momentum', name)), momentum), gradient);
  const direction = nesterov ? tf.add(gradient, tf.mul(buffer, momentum)) : buffer;
  write(slotName('momentum', name), buffer);
  write(name, tf.sub(weights, tf.mul(update.scalars.learningRate, direction)));
}

/** The same step as {@link sgd} up to rounding, in one pass over memory. */
function sgdInPlace({ momentum, nesterov }: Sgd, { group, gradient, scalars }: Update, scope: ProgramScope): void {
  scope.applyMomentum({
    variable: group.name,
    accumulator: slotName('momentum', group.name),
    gradient: withL2Decay(gradient, () => scope.variables[group.name] as tf.Tensor, group),
    learningRate: scalars.learningRate,
    momentum: tf.scalar(momentum),
    nesterov,
  });
}

/**
 * Adam (Kingma & Ba 2015) and AdamW (Loshchilov & Hutter 2019), as PyTorch computes them. Adam adds the weight decay to the gradient,
 * and AdamW shrinks the weights before the step.
 */
function adam({ kind, beta1, beta2, epsilon }: Adam, update: Update, scope: ProgramScope): void {
  const { group } = update;
  const { name } = group;
  const { learningRate, firstCorrection, secondCorrection } = update.scalars;
  const { read, write } = accessOf(update, scope);
  const [firstName, secondName] = [slotName('first', name), slotName('second', name)];
  const weights = read(name);
  const gradient = kind === 'adam' ? withL2Decay(update.gradient, () => weights, group) : update.gradient;
  const firstMoment = tf.add(tf.mul(read(firstName), beta1), tf.mul(gradient, 1 - beta1));
  const secondMoment = tf.add(tf.mul(read(secondName), beta2), tf.mul(tf.square(gradient), 1 - beta2));
  const denominator = tf.add(tf.div(tf.sqrt(secondMoment), secondCorrection), epsilon);
  const shrunk =
    kind === 'adam' || group.weightDecay === 0
      ? weights
      : tf.mul(weights, tf.sub(1, tf.mul(learningRate, decayOf(weights, group))));
  write(firstName, firstMoment);
  write(secondName, secondMoment);
  write(name, tf.sub(shrunk, tf.mul(tf.mul(learningRate, firstCorrection), tf.div(firstMoment, denominator))));
}

/** The same step as {@link adam} up to rounding, in one pass over memory. */
function adamInPlace(optimizer: Adam, { group, gradient, scalars }: Update, scope: ProgramScope): void {
  const { kind, beta1, beta2, epsilon } = optimizer;
  const { name, weightDecay } = group;
  scope.applyAdam({
    variable: name,
    firstMoment: slotName('first', name),
    secondMoment: slotName('second', name),
    gradient: kind === 'adam' ? withL2Decay(gradient, () => scope.variables[name] as tf.Tensor, group) : gradient,
    weightDecay: kind === 'adamw' ? weightDecay : 0,
    learningRate: scalars.learningRate,
    step: scalars.step,
    beta1,
    beta2,
    epsilon,
  });
}

/** Adds the L2 penalty's gradient. The weights are read only if there is a decay, because a read must end before an in-place update. */
function withL2Decay(gradient: tf.Tensor, readWeights: () => tf.Tensor, group: ParameterGroup): tf.Tensor {
  if (group.weightDecay === 0) return gradient;
  const weights = readWeights();
  return tf.add(gradient, tf.mul(weights, decayOf(weights, group)));
}

/**
 * Returns a group's weight decay. With `decayFloor` it is [C, 1], and 0 for rows whose largest magnitude is below that.
 * The test uses no norm, because a maximum has the same bits on all hardware, and a sum does not.
 */
function decayOf(weights: tf.Tensor, { weightDecay, decayFloor }: ParameterGroup): tf.Tensor | number {
  if (decayFloor === undefined) return weightDecay;
  const largest_C1 = tf.max(tf.abs(weights), 1, true);
  return tf.mul(tf.cast(tf.greaterEqual(largest_C1, decayFloor), 'float32'), weightDecay);
}

/** Returns functions that read and write a whole variable of the traced graph, or only its sampled rows. */
function accessOf({ rows_K }: Update, scope: ProgramScope) {
  return {
    read: (name: string): tf.Tensor => (rows_K ? scope.rowsOf(name, rows_K) : (scope.variables[name] as tf.Tensor)),
    write: (name: string, value: tf.Tensor): void =>
      rows_K ? scope.assignRows(name, rows_K, value) : scope.assign(name, value),
  };
}
