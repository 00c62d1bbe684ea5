import { fp32 } from '@circlet/ops';
import type { ProgramScope } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { LOSS_PREFIX } from '../objective/loss-state.ts';
import { lossOfGraph } from '../objective/graph-loss.ts';
import { HEAD } from '../plan/model.ts';
import type { TrainingPlan } from '../plan/training-plan.ts';
import { sumOfUnitVectors } from './batch-cosine.ts';
import { forwardPasses } from './forward.ts';
import { unscaled, withScaledGradient } from './loss-scaling.ts';
import { pack } from './packing.ts';

/** A tensor that gets a gradient, like a leaf in autograd: a parameter, as one micro-batch reads it. */
interface Leaf {
  readonly name: string;
  readonly microBatch: number;
  readonly tensor: tf.Tensor;
}

/** What the forward pass computes besides the loss. */
interface SideOutputs {
  readonly lossBufferChanges: readonly tf.Tensor1D[];
  readonly lossStatistics: tf.Tensor1D;
  readonly batchNormStatistics: tf.Tensor1D;
  readonly unitVectorSum: tf.Tensor1D;
  /** A sample of the loss's similarities, for plots. */
  readonly similarities: tf.Tensor | null;
  /** The embeddings that go into the cross-batch memory. */
  readonly memoryRows: tf.Tensor | null;
}

interface PassResults extends Pick<SideOutputs, 'similarities' | 'memoryRows'> {
  readonly loss: tf.Scalar;
  readonly totals: tf.Tensor;
  readonly gradients: ReadonlyMap<string, tf.Tensor>;
}

/** Computes the loss of a graph's samples, and the gradients of the `trainable` parameters. Only fp16 has a scale. */
export function forwardAndBackward(
  plan: TrainingPlan,
  scope: ProgramScope,
  trainable: readonly string[],
  readParameter: (name: string) => tf.Tensor,
  lossScale: tf.Tensor | undefined,
): PassResults {
  const copies = copiesForLaterMicroBatches(plan, scope, trainable);
  const leaves = [...trainable.map((name) => ({ name, microBatch: 0, tensor: readParameter(name) })), ...copies];

  // A differentiated function can return only the loss, and tfjs disposes of its other tensors unless they are kept.
  let kept: SideOutputs | undefined;
  const objective = (): tf.Scalar => {
    const parameters = Array.from({ length: plan.passesInGraph }, () => ({ ...scope.variables }));
    for (const { name, microBatch, tensor } of leaves) (parameters[microBatch] as tf.NamedTensorMap)[name] = tensor;
    const forward = forwardPasses(plan, parameters, scope.inputs);
    const loss = lossOfGraph(plan, forward, parameters[0] as tf.NamedTensorMap, scope.inputs);
    const { sample_2RK: similarities, remembered_BD: memoryRows } = loss;
    kept = {
      lossBufferChanges: loss.bufferChanges.map((change) => tf.keep(fp32(() => pack([change])))),
      lossStatistics: tf.keep(loss.statistics),
      similarities: similarities === null ? null : tf.keep(similarities),
      batchNormStatistics: tf.keep(forward.batchStatistics),
      unitVectorSum: tf.keep(sumOfUnitVectors(forward.outputs.embeddings)),
      // These rows are cloned, because without an all-gather they are the network's output, which tfjs must dispose.
      memoryRows: memoryRows === undefined ? null : tf.keep(fp32(() => tf.clone(memoryRows))),
    };
    return lossScale === undefined ? loss.value : withScaledGradient(loss.value, lossScale);
  };
  const weights = leaves.map(({ tensor }) => tensor);
  const { value, grads } =
    weights.length === 0 ? { value: objective(), grads: [] } : tf.valueAndGrads(objective)(weights);

  const sideOutputs = kept as SideOutputs;
  const totals = packTotals(plan, value, sideOutputs);
  // The loss scale is removed at once, so accumulation, the norm and clipping are the same in every precision.
  const leafGradients = lossScale === undefined ? grads : grads.map((gradient) => unscaled(gradient, lossScale));
  const { similarities, memoryRows } = sideOutputs;
  return { loss: value as tf.Scalar, totals, gradients: sumByName(leaves, leafGradients), similarities, memoryRows };
}

/**
 * A graph usually holds one micro-batch. Each further one gets its own copy of the network's parameters, because tfjs
 * would add the gradients of a shared tensor in 16 bits.
 */
function copiesForLaterMicroBatches(plan: TrainingPlan, scope: ProgramScope, trainable: readonly string[]): Leaf[] {
  const ofNetwork = trainable.filter((name) => name !== HEAD && !name.startsWith(LOSS_PREFIX));
  const copies: Leaf[] = [];
  for (let microBatch = 1; microBatch < plan.passesInGraph; microBatch++) {
    for (const name of ofNetwork)
      copies.push({ name, microBatch, tensor: tf.clone(scope.variables[name] as tf.Tensor) });
  }
  return copies;
}

/** Concatenates the values that are summed over all micro-batches and ranks, and disposes of the kept ones. */
function packTotals(plan: TrainingPlan, loss: tf.Tensor, sideOutputs: SideOutputs): tf.Tensor {
  const { lossStatistics, batchNormStatistics, lossBufferChanges, unitVectorSum } = sideOutputs;
  // This factor turns the sum of batch norm's statistics into a mean in which every image has the same weight. If
  // SyncBatchNorm spans the global batch, each rank has one term, which is already that mean.
  const share =
    plan.recipe.model.batchNorm === 'synchronised' && !plan.accumulates
      ? 1 / plan.ranks.length
      : plan.microBatchSize / plan.recipe.batch.global;
  const totals = fp32(() =>
    tf.concat([
      tf.reshape(loss, [1]),
      lossStatistics,
      tf.mul(batchNormStatistics, share),
      ...lossBufferChanges,
      unitVectorSum,
    ]),
  );
  tf.dispose([lossStatistics, batchNormStatistics, ...lossBufferChanges, unitVectorSum]);
  return totals;
}

/** Sums the gradients of each parameter's leaves, last first like the backward pass, which frees each one at once. */
function sumByName(leaves: readonly Leaf[], gradients: readonly tf.Tensor[]): Map<string, tf.Tensor> {
  const sums = new Map<string, tf.Tensor>();
  for (const [index, { name }] of [...leaves.entries()].reverse()) {
    const gradient = gradients[index] as tf.Tensor;
    const sum = sums.get(name);
    sums.set(name, sum === undefined ? gradient : fp32(() => tf.add(sum, gradient)));
  }
  return sums;
}
