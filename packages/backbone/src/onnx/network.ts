import { readable } from '@circlet/common/readable';
import {
  assertActivation,
  attribute,
  blocksOf,
  CHANNELS_LAST,
  defaultOutput,
  imagePart,
  linearNode,
  type OnnxGraph,
  OnnxGraphError,
  type OnnxNode,
  type OnnxWeight,
  onnxWeights,
  type Plan,
  planGraph,
  poolingNodes,
  type TensorType,
  transposed,
  valueOf,
  withBatchSize,
} from '@circlet/onnx';
import type { Tensor2D } from '@tensorflow/tfjs-core';
import { BackboneOptionsError } from '../errors.ts';
import type { ImageShape } from '../input-size.ts';
import { networkOf, networkTable } from '../network-table.ts';
import type { Initializer, Network } from '../network.ts';
import { type PlannedNetwork, segment, stemOf } from './segments.ts';

export interface OnnxNetworkOptions {
  /** [height, width, channels]. */
  readonly inputShape: ImageShape;
  /** An output or an inner tensor. Default: the graph's output, or the input of its classifier. */
  readonly output?: string | null | undefined;
  /** If it differs from the width of the pooled output, a new linear layer leads to it. Default: that width. */
  readonly embeddingDimension?: number | undefined;
  /** The stages that use activation checkpointing. Each of stages 1 to 4 is a quarter of the blocks. Default: none. */
  readonly recompute?: readonly number[];
}

export interface OnnxNetwork extends Network {
  /** The tensor at which the graph is cut. */
  readonly output: string;
  /** The nodes that lead from `output` to the embeddings, if any are needed. */
  readonly head: readonly OnnxNode[];
  /** The name of the embeddings [batch, embeddingDimension]. */
  readonly embedding: string;
  /** The initializers that the network has as parameters and buffers, and the head's parameters. */
  readonly weights: ReadonlyMap<string, OnnxWeight>;
  /** The parameter names of each block (such as a residual block), from the image to the embeddings. */
  readonly layers: readonly (readonly string[])[];
  /** Converts a weight's values from the file's layout to the network's. */
  fromOnnx(name: string, values: Float32Array): Float32Array;
  /** Converts a weight's values from the network's layout to the file's. */
  toOnnx(name: string, values: Float32Array): Float32Array;
}

// A plan lists the nodes (`steps`) that compute some outputs at one batch size, with each tensor's shape (`types`).
// An `order` is the permutation of a tensor's ONNX axes in which the network holds it.

/** A graph with a dynamic batch is inspected at this size, which exporters' examples rarely have. */
const TRIAL_BATCH = 3;

/**
 * Makes a trainable backbone of an ONNX graph that takes one batch of images, NCHW or NHWC. It runs at any batch size,
 * also if the graph was exported for a fixed one. Of a graph with other inputs too, it keeps what needs only the images.
 *
 * @throws OnnxGraphError if the graph cannot run at `inputShape`
 * @throws BackboneOptionsError for a bad `output`, or a graph with other inputs
 */
export function onnxNetwork(file: OnnxGraph, options: OnnxNetworkOptions): OnnxNetwork {
  const source = imagePart(file);
  const { inputShape, recompute = [] } = options;
  const input = imageInput(source, inputShape);
  const allWeights = onnxWeights(source);
  const planAt = (graph: OnnxGraph, batch: number, outputs: readonly string[]): Plan => {
    const variables = new Map<string, TensorType>(
      [...allWeights].map(([name, { shape }]) => [name, { shape, dtype: 'float32' }]),
    );
    // This permutes the NHWC shape to the graph's own axis order, which needs no values.
    const { shape } = valueOf(
      { dtype: 'float32', shape: [batch, ...inputShape], values: new Float32Array() },
      input.order,
    );
    return planGraph(graph, variables.set(input.name, { shape, dtype: 'float32' }), outputs);
  };

  if (options.output != null) assertActivation(source, options.output);
  const wanted = options.output == null ? source.outputs : [options.output];
  // Some graphs declare a dynamic batch, but have the size of the exporter's example baked in.
  // `fileBatch` is a batch size at which the graph runs as it is written.
  const [fileBatch, sourcePlan] = firstThatRuns(input.batch === null ? [TRIAL_BATCH, 1, 2] : [input.batch], (batch) => {
    const plan = planAt(source, batch, wanted);
    if (wanted.some((name) => plan.types.get(name)?.shape[0] === batch)) return plan;
    throw new OnnxGraphError('no output has the batch as its first axis');
  });
  // The graph is cut at `output`. The head pools that tensor, and ends in a linear layer if the width must change.
  const output = options.output ?? defaultOutput(source, sourcePlan);
  const head = poolingNodes(sourcePlan, input.name, output, inputShape);
  const outputAfter = (nodes: readonly OnnxNode[]): string => nodes.at(-1)?.outputs[0] ?? output;
  const graphWithHead = (): OnnxGraph => ({ ...source, nodes: [...source.nodes, ...head] });
  const pooledPlan = head.length === 0 ? sourcePlan : planAt(graphWithHead(), fileBatch, [outputAfter(head)]);
  const numFeatures = pooledPlan.types.get(outputAfter(head))?.shape[1] as number;
  const { embeddingDimension = numFeatures } = options;
  if (embeddingDimension !== numFeatures) {
    const linear = linearNode(outputAfter(head));
    const [, weight = '', bias = ''] = linear.inputs;
    allWeights.set(weight, { shape: [embeddingDimension, numFeatures], order: [1, 0], role: 'weight' });
    allWeights.set(bias, { shape: [embeddingDimension], order: [0], role: 'bias' });
    head.push(linear);
  }
  const [graph, embedding] = [graphWithHead(), outputAfter(head)];
  const isAlreadyPlanned = head.length === 0 && wanted.join() === embedding;
  const filePlan = isAlreadyPlanned ? sourcePlan : planAt(graph, fileBatch, [embedding]);

  const table = networkTable();
  const weights = new Map<string, OnnxWeight>();
  const fromOnnx = (name: string, values: Float32Array): Float32Array => {
    const { shape, order } = allWeights.get(name) as OnnxWeight;
    return transposed({ shape, values }, order).values;
  };
  // The weights are registered in the order of their first use.
  for (const step of filePlan.steps) {
    for (const name of step.inputs) {
      const weight = allWeights.get(name);
      if (weight === undefined || weights.has(name)) continue;
      weights.set(name, weight);
      const shape = weight.order.map((axis) => weight.shape[axis] as number);
      // The head's weights are not in the file. A weight that was stored without its values starts at 0.
      const fileValues = source.initializers.get(name)?.values as Float32Array | undefined;
      const trainable = weight.isFrozen !== true;
      const initial = fileValues === undefined || fileValues.length === 0 ? 0 : fromOnnx(name, fileValues);
      if (weight.role === 'buffer') table.buffer(name, shape, initial, momentumOf(step));
      else {
        const initializer = fileValues === undefined ? linearInitializer(numFeatures) : initializerOf(initial);
        table.parameter(name, shape, weight.role, initializer, { trainable });
      }
    }
  }

  const isDynamic = input.batch === null && fileBatch === TRIAL_BATCH;
  const planned: PlannedNetwork = {
    images: input,
    embeddings: { name: embedding, order: [0, 1] },
    weights,
    recompute,
    fileBatch,
    filePlan,
    planFor: (batch) =>
      isDynamic ? planAt(graph, batch, [embedding]) : withBatchSize(filePlan, input.name, embedding, batch),
  };
  const embed = segment(planned, planned.images, planned.embeddings);
  const network = networkOf(table, { name: 'onnx', inputShape, embeddingDimension }, (images_BHWC, context) => {
    const embeddings_BD = embed(images_BHWC, context) as Tensor2D;
    return { embeddings_BD, features_BD: embeddings_BD };
  });
  const parametersOf = (steps: readonly OnnxNode[]): string[] =>
    [...new Set(steps.flatMap(({ inputs }) => inputs))].filter(
      (name) => weights.has(name) && weights.get(name)?.role !== 'buffer',
    );
  return {
    ...network,
    stem: (isFrozen) => stemOf(planned, isFrozen),
    output,
    head,
    embedding,
    weights,
    layers: blocksOf(filePlan, input.name)
      .map(parametersOf)
      .filter((names) => names.length > 0),
    fromOnnx,
    toOnnx(name, values) {
      const { shape, order } = allWeights.get(name) as OnnxWeight;
      const stored = { shape: order.map((axis) => shape[axis] as number), values };
      const inverseOrder = order.map((_, axis) => order.indexOf(axis));
      return transposed(stored, inverseOrder).values;
    },
  };
}

function imageInput(
  { inputs }: OnnxGraph,
  [, , channels]: ImageShape,
): { name: string; batch: number | null; order: readonly number[] } {
  const [input] = inputs;
  // An input that declares no shape has 0 axes.
  if (input === undefined || inputs.length > 1 || ![0, 4].includes(input.shape.length)) {
    const shown = inputs
      .slice(0, 8)
      .map(({ name, shape }) => `${name} [${shape.map((size) => size ?? '?').join(', ')}]`);
    throw new BackboneOptionsError('onnx', [
      `the graph must take one batch of images [N, C, H, W], but takes ${readable(shown.join(', '), 400) || 'nothing'}. Export the image encoder alone`,
    ]);
  }
  const isChannelsLast = input.shape[3] === channels && input.shape[1] !== channels;
  return { name: input.name, batch: input.shape[0] ?? null, order: isChannelsLast ? [0, 1, 2, 3] : CHANNELS_LAST };
}

/** Returns the first batch size at which a graph runs, and its plan. If there is none, it throws the first error. */
function firstThatRuns([batch = 1, ...others]: readonly number[], planAt: (batch: number) => Plan): [number, Plan] {
  try {
    return [batch, planAt(batch)];
  } catch (error) {
    if (others.length === 0 || !(error instanceof OnnxGraphError)) throw error;
    try {
      return firstThatRuns(others, planAt);
    } catch {
      throw error;
    }
  }
}

/** This is the default initialization of PyTorch's `nn.Linear`. */
function linearInitializer(inFeatures: number): Initializer {
  return { kind: 'uniform', bound: 1 / Math.sqrt(inFeatures) };
}

function initializerOf(initial: Float32Array | 0): Initializer {
  return initial === 0 ? { kind: 'constant', value: 0 } : { kind: 'values', values: initial };
}

/** ONNX's momentum is 1 minus PyTorch's, but some exporters write PyTorch's, which is taken to be the smaller. */
function momentumOf(batchNorm: OnnxNode): number | undefined {
  const momentum = attribute(batchNorm, 'momentum', 0.9);
  const weight = Number(Math.min(momentum, 1 - momentum).toPrecision(4));
  return weight > 0 ? weight : undefined;
}
