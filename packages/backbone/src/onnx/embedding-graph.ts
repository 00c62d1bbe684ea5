// This file turns an ONNX model into a graph from images to embeddings. For example, a ResNet is cut before its
// classifier. A head is then appended, which pools the features and projects them to the embedding size if needed.
//
// Planning is shape inference: a plan lists the nodes that compute some outputs at one batch size, with each tensor's
// shape (`types`). An `order` is the permutation of a tensor's ONNX axes in which Circlet stores it.
import { readable } from '@circlet/common/readable';
import {
  assertActivation,
  CHANNELS_LAST,
  defaultOutput,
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
  withBatchSize,
} from '@circlet/onnx';
import { BackboneOptionsError } from '../errors.ts';
import type { ImageShape } from '../input-size.ts';
import type { PlannedNetwork } from './segments.ts';

export interface EmbeddingGraph extends Omit<PlannedNetwork, 'recompute'> {
  /** The tensor at which the model is cut, and the nodes that follow it. */
  readonly output: string;
  readonly head: readonly OnnxNode[];
  /** The width of the pooled output. */
  readonly numFeatures: number;
}

/** A graph with a dynamic batch is inspected at this size, which exporters' examples rarely have. */
const TRIAL_BATCH = 3;

/** Cuts `source` at `cutAt`, or by default at its output or its classifier's input, and appends the head. */
export function embeddingGraph(
  source: OnnxGraph,
  inputShape: ImageShape,
  cutAt: string | null | undefined,
  embeddingDimension: number | undefined,
): EmbeddingGraph {
  const images = imageInput(source, inputShape);
  const weights = onnxWeights(source);
  const planAt = (graph: OnnxGraph, batch: number, outputs: readonly string[]): Plan =>
    planGraph(graph, inputTypes(weights, images, [batch, ...inputShape]), outputs);

  // 1. Find a batch size at which the file runs. Some declare a dynamic batch, but have the exporter's size baked in.
  if (cutAt != null) assertActivation(source, cutAt);
  const sourceOutputs = cutAt == null ? source.outputs : [cutAt];
  const batchSizes = images.batch === null ? [TRIAL_BATCH, 1, 2] : [images.batch];
  const [fileBatch, sourcePlan] = firstThatRuns(batchSizes, (batch) => {
    const plan = planAt(source, batch, sourceOutputs);
    if (sourceOutputs.some((name) => plan.types.get(name)?.shape[0] === batch)) return plan;
    throw new OnnxGraphError('no output has the batch as its first axis');
  });

  // 2. Pool the output to [batch, numFeatures].
  const output = cutAt ?? defaultOutput(source, sourcePlan);
  const pooling = poolingNodes(sourcePlan, images.name, output, inputShape);
  const pooled = pooling.at(-1)?.outputs[0] ?? output;
  const pooledPlan = pooling.length === 0 ? sourcePlan : planAt(withNodes(source, pooling), fileBatch, [pooled]);
  const numFeatures = pooledPlan.types.get(pooled)?.shape[1] as number;

  // 3. Project the features if the embeddings have another width.
  const head = [...pooling];
  if (embeddingDimension !== undefined && embeddingDimension !== numFeatures) {
    const linear = linearNode(pooled);
    const [, weight = '', bias = ''] = linear.inputs;
    weights.set(weight, { shape: [embeddingDimension, numFeatures], order: [1, 0], role: 'weight' });
    weights.set(bias, { shape: [embeddingDimension], order: [0], role: 'bias' });
    head.push(linear);
  }

  // 4. Plan the result. If its batch size is baked in, that plan is rewritten for other sizes.
  const graph = withNodes(source, head);
  const embedding = head.at(-1)?.outputs[0] ?? output;
  const isUnchanged = head.length === 0 && sourceOutputs.length === 1 && sourceOutputs[0] === embedding;
  const filePlan = isUnchanged ? sourcePlan : planAt(graph, fileBatch, [embedding]);
  const isDynamic = images.batch === null && fileBatch === TRIAL_BATCH;
  const planFor = (batch: number): Plan | null =>
    isDynamic ? planAt(graph, batch, [embedding]) : withBatchSize(filePlan, images.name, embedding, batch);
  const embeddings = { name: embedding, order: [0, 1] };
  return { images, embeddings, weights, fileBatch, filePlan, planFor, output, head, numFeatures };
}

function withNodes(graph: OnnxGraph, nodes: readonly OnnxNode[]): OnnxGraph {
  return { ...graph, nodes: [...graph.nodes, ...nodes] };
}

/** Returns the types of the weights and the images, with their axes as ONNX orders them. */
function inputTypes(
  weights: ReadonlyMap<string, OnnxWeight>,
  images: PlannedNetwork['images'],
  nhwcShape: readonly number[],
): Map<string, TensorType> {
  const types = new Map<string, TensorType>();
  for (const [name, { shape }] of weights) types.set(name, { shape, dtype: 'float32' });
  // NHWC axis i is ONNX axis `order[i]`, so `indexOf` finds each ONNX axis in the NHWC shape.
  const onnxShape = images.order.map((_, axis) => nhwcShape[images.order.indexOf(axis)] as number);
  return types.set(images.name, { shape: onnxShape, dtype: 'float32' });
}

/** Describes the graph's only input. `batch` is null if the batch axis is dynamic. */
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
  // Circlet stores images as NHWC, so an NCHW input needs the permutation CHANNELS_LAST, [0, 2, 3, 1].
  const isNhwc = input.shape[3] === channels && input.shape[1] !== channels;
  return { name: input.name, batch: input.shape[0] ?? null, order: isNhwc ? [0, 1, 2, 3] : CHANNELS_LAST };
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
