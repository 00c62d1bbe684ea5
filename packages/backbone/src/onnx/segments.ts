import { numElements } from '@circlet/common/values';
import {
  type AxisOrder,
  blocksOf,
  CHANNELS_LAST,
  checkpointedSteps,
  dependentsOf,
  fuse,
  identityOrder,
  nodesFor,
  OnnxGraphError,
  type OnnxWeight,
  type Plan,
  runPlan,
  tensorOf,
  type Value,
  valueOf,
} from '@circlet/onnx';
import { usesBatchStatistics } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { bufferOf, parameterOf } from '../layers/layers.ts';
import type { ForwardContext, Stem } from '../network.ts';

/** A tensor whose first axis is the batch. It is held as `permute(order)` of ONNX's layout, such as NHWC for NCHW. */
export interface Endpoint {
  readonly name: string;
  readonly order: AxisOrder;
}

/** An ONNX graph from images to embeddings. A plan lists its nodes (`steps`) and tensor shapes for one batch size. */
export interface PlannedNetwork {
  readonly images: Endpoint;
  readonly embeddings: Endpoint;
  readonly weights: ReadonlyMap<string, OnnxWeight>;
  /** The stages that use activation checkpointing. */
  readonly recompute: readonly number[];
  /** A batch size at which the ONNX file runs unchanged, such as the one it was exported with, and the plan for it. */
  readonly fileBatch: number;
  readonly filePlan: Plan;
  /** Returns null if the graph cannot be rewritten for this batch size. */
  planFor(batch: number): Plan | null;
}

type Segment = (x: tf.Tensor, context: ForwardContext) => tf.Tensor;

/** Returns the forward pass from one tensor to a later one, at any batch size. */
export function segment(network: PlannedNetwork, from: Endpoint, to: Endpoint): Segment {
  const { weights, recompute, fileBatch } = network;
  const plans = new Map<number, Plan | null>();
  const fusedPlan = (batch: number): Plan | null => {
    const plan = network.planFor(batch);
    if (plan === null) return null;
    // Without the node that produces `from`, the backward search from `to` stops there.
    const withoutProducer = plan.steps.filter(({ outputs }) => !outputs.includes(from.name));
    return fuse({ ...plan, steps: nodesFor(withoutProducer, [to.name]) }, from.name, to.name);
  };

  const run: Segment = (x, context) => {
    const [batch = 0] = x.shape;
    if (!plans.has(batch)) plans.set(batch, fusedPlan(batch));
    const plan = plans.get(batch) ?? null;
    if (plan === null) return runInChunks(x, context);
    const values = new Map<string, Value>([[from.name, valueOf(x, from.order)]]);
    for (const [name, { role, order, shape }] of weights) {
      // Batch norms that train are not given their running statistics, and do not read them.
      const isUnread = role === 'buffer' && usesBatchStatistics(context, name);
      const read = role === 'buffer' ? bufferOf : parameterOf;
      const tensor = isUnread ? tf.zeros([...shape]) : read(context, name);
      values.set(name, valueOf(tensor, order));
    }
    const steps = context.training ? checkpointedSteps(plan, from.name, recompute) : plan.steps;
    return tensorOf(runPlan({ ...plan, steps }, values, [to.name], context)[0] as Value, to.order);
  };

  /** Pads the batch and splits it into chunks of `fileBatch`, for a graph that works only at that batch size. */
  const runInChunks: Segment = (x, context) => {
    if ([...weights].some(([name, { role }]) => role === 'buffer' && usesBatchStatistics(context, name))) {
      throw new OnnxGraphError(
        `it works only on batches of ${fileBatch}, so its batch norms cannot train unless it has a dynamic batch axis (or use --set=model.batchNorm=frozen)`,
      );
    }
    const [batch = 0] = x.shape;
    const numChunks = Math.ceil(batch / fileBatch);
    const padded = tf.pad(
      x,
      x.shape.map((_, axis) => [0, axis === 0 ? numChunks * fileBatch - batch : 0]),
    );
    return tf.slice(tf.concat(tf.split(padded, numChunks).map((chunk) => run(chunk, context))), 0, batch);
  };
  return run;
}

/**
 * Cuts a network after its frozen blocks (such as residual blocks). They form the stem, whose output can be cached as
 * [B, S], one flat row for each image. It returns null if the first block is trained.
 */
export function stemOf(network: PlannedNetwork, isFrozen: (parameter: string) => boolean): Stem | null {
  const { images, embeddings, weights, fileBatch, filePlan } = network;
  const blocks = blocksOf(filePlan, images.name);
  const trained = dependentsOf(
    filePlan.steps,
    [...weights.keys()].filter((name) => !isFrozen(name)),
  );
  const shapeOf = (name: string, plan: Plan | null = filePlan): readonly number[] => plan?.types.get(name)?.shape ?? [];
  // A first axis of size 1 need not be the batch, so a second batch size confirms it.
  const largerPlan = network.planFor(fileBatch + 1);
  // The cut is the last tensor between two blocks that depends on no trained weight and has a batch axis.
  const name = blocks
    .slice(0, -1)
    .map((block) => block.at(-1)?.outputs[0] ?? '')
    .findLast(
      (end) => !trained.has(end) && shapeOf(end)[0] === fileBatch && shapeOf(end, largerPlan)[0] === fileBatch + 1,
    );
  if (name === undefined) return null;
  const shape = shapeOf(name);
  const cut = { name, order: shape.length === 4 ? CHANNELS_LAST : identityOrder(shape.length) };
  const shapePerImage = cut.order.slice(1).map((axis) => shape[axis] as number);
  const [lower, upper] = [segment(network, images, cut), segment(network, cut, embeddings)];
  return {
    length: numElements(shapePerImage),
    forward: (images_BHWC, context) => tf.reshape(lower(images_BHWC, context), [images_BHWC.shape[0], -1]),
    finish: (stem_BS, context) => upper(tf.reshape(stem_BS, [-1, ...shapePerImage]), context) as tf.Tensor2D,
  };
}
