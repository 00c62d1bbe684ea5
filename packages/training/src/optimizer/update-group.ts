import type { OptimizerRecipe } from '@circlet/recipe';
import { optimizerOf, type UpdateContext } from '@circlet/recipe/internal';
import type { ProgramScope } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { slotName } from '../state/variables.ts';
import type { ParameterGroup } from './parameter-groups.ts';

/** The scalars that the update of one parameter group needs. */
export interface UpdateScalars {
  readonly learningRate: tf.Tensor;
  /** The factor by which clipping shrinks the gradient. */
  readonly gradientScale: tf.Tensor;
  /** The number of this update, from 1. */
  readonly step: tf.Tensor;
  /** The optimizer's bias corrections for that number. */
  readonly corrections: readonly tf.Tensor[];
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
  const gradient =
    optimizer.clipNorm === null ? update.gradient : tf.mul(update.gradient, update.scalars.gradientScale);
  optimizerOf(optimizer).update(optimizer, contextOf({ ...update, gradient }, scope));
}

function contextOf({ group, gradient, scalars, rows_K, allowsFusedAdam }: Update, scope: ProgramScope): UpdateContext {
  const { learningRate, step, corrections } = scalars;
  const { name: variable, weightDecay } = group;
  const nameOf = (slot: string): string => (slot === 'weights' ? variable : slotName(slot, variable));
  const read = (name: string): tf.Tensor =>
    rows_K ? scope.rowsOf(name, rows_K) : (scope.variables[name] as tf.Tensor);
  // The weights are read only on demand, because a read must end before an in-place update.
  let readWeights: tf.Tensor | undefined;
  const weights = (): tf.Tensor => (readWeights ??= read(variable));
  const gradientWithDecay = (): tf.Tensor =>
    weightDecay === 0 ? gradient : tf.add(gradient, tf.mul(weights(), decayOf(weights(), group)));

  const fusedSgd: UpdateContext['fusedSgd'] = ({ slot, momentum, nesterov }) =>
    scope.applyMomentum({
      variable,
      accumulator: nameOf(slot),
      gradient: gradientWithDecay(),
      learningRate,
      momentum: tf.scalar(momentum),
      nesterov,
    });
  const fusedAdam: UpdateContext['fusedAdam'] = ({ slots: [first, second], isDecoupled, ...options }) =>
    scope.applyAdam({
      ...options,
      variable,
      firstMoment: nameOf(first),
      secondMoment: nameOf(second),
      gradient: isDecoupled ? gradient : gradientWithDecay(),
      weightDecay: isDecoupled ? weightDecay : 0,
      learningRate,
      step,
    });
  // The fused ops serve one whole parameter: neither sampled rows, nor a flat group (many small ones in a vector).
  const isWhole = !group.isFlat && rows_K === undefined;
  // `decayFloor` exempts tiny rows of the class weights from decay, because their gradient grows as they shrink.
  // Adam's op has one decay for all rows.
  const canFuseAdam = allowsFusedAdam && group.decayFloor === undefined && gradient.size % SIMD_VALUES === 0;

  return {
    tf,
    learningRate,
    corrections,
    gradient,
    gradientWithDecay,
    decayedWeights: () =>
      weightDecay === 0 ? weights() : tf.mul(weights(), tf.sub(1, tf.mul(learningRate, decayOf(weights(), group)))),
    read: (slot) => (slot === 'weights' ? weights() : read(nameOf(slot))),
    write: (slot, value) =>
      rows_K ? scope.assignRows(nameOf(slot), rows_K, value) : scope.assign(nameOf(slot), value),
    fusedSgd: isWhole ? fusedSgd : null,
    fusedAdam: isWhole && canFuseAdam ? fusedAdam : null,
  };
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
