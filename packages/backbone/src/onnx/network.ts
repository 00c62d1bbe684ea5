import { warnOfUnknownOptions } from '@circlet/common/internal';
import {
  attribute,
  blocksOf,
  imagePart,
  type OnnxGraph,
  type OnnxNode,
  type OnnxWeight,
  transposed,
} from '@circlet/onnx';
import type { Tensor2D } from '@tensorflow/tfjs-core';
import type { ImageShape } from '../input-size.ts';
import { networkOf, networkTable, type NetworkTable } from '../network-table.ts';
import type { Initializer, Network } from '../network.ts';
import { type EmbeddingGraph, embeddingGraph } from './embedding-graph.ts';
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

/**
 * Makes a trainable backbone of an ONNX graph that takes one batch of images, NCHW or NHWC. It runs at any batch size,
 * also if the graph was exported for a fixed one. Of a graph with other inputs too, it keeps what needs only the images.
 *
 * @throws OnnxGraphError if the graph cannot run at `inputShape`
 * @throws BackboneOptionsError for a bad `output`, or a graph with other inputs
 */
export function onnxNetwork(file: OnnxGraph, options: OnnxNetworkOptions): OnnxNetwork {
  const source = imagePart(file);
  const { inputShape, output, recompute = [] } = options;
  const graph = embeddingGraph(source, inputShape, output, options.embeddingDimension);
  const { embeddingDimension = graph.numFeatures } = options;
  warnOfUnknownOptions('onnxNetwork', options, { inputShape, output, embeddingDimension, recompute });
  const table = networkTable();
  const weights = registerWeights(table, graph, source);
  const planned: PlannedNetwork = { ...graph, weights, recompute };
  const embed = segment(planned, planned.images, planned.embeddings);
  const network = networkOf(table, { name: 'onnx', inputShape, embeddingDimension }, (images_BHWC, context) => {
    const embeddings_BD = embed(images_BHWC, context) as Tensor2D;
    return { embeddings_BD, features_BD: embeddings_BD };
  });
  return {
    ...network,
    // The stem is the frozen lower blocks, whose output training can cache.
    stem: (isFrozen) => stemOf(planned, isFrozen),
    output: graph.output,
    head: graph.head,
    embedding: graph.embeddings.name,
    weights,
    layers: parametersByBlock(planned),
    fromOnnx: (name, values) => toNetworkLayout(graph.weights.get(name) as OnnxWeight, values),
    toOnnx: (name, values) => toFileLayout(graph.weights.get(name) as OnnxWeight, values),
  };
}

/** Registers the weights that the embeddings depend on, in the order of their first use, and returns them. */
function registerWeights(table: NetworkTable, graph: EmbeddingGraph, source: OnnxGraph): Map<string, OnnxWeight> {
  const used = new Map<string, OnnxWeight>();
  for (const node of graph.filePlan.steps) {
    for (const name of node.inputs) {
      const weight = graph.weights.get(name);
      if (weight === undefined || used.has(name)) continue;
      used.set(name, weight);
      const fileValues = source.initializers.get(name)?.values as Float32Array | undefined;
      const isNewHead = fileValues === undefined;
      // A weight that was stored without its values starts at 0.
      const initial = isNewHead || fileValues.length === 0 ? 0 : toNetworkLayout(weight, fileValues);
      if (weight.role === 'buffer') {
        table.buffer(name, networkShape(weight), initial, momentumOf(node));
      } else {
        const initializer = isNewHead ? linearInitializer(graph.numFeatures) : initializerOf(initial);
        table.parameter(name, networkShape(weight), weight.role, initializer, { trainable: weight.isFrozen !== true });
      }
    }
  }
  return used;
}

function parametersByBlock({ filePlan, images, weights }: PlannedNetwork): string[][] {
  const isParameter = (name: string): boolean => weights.has(name) && weights.get(name)?.role !== 'buffer';
  return blocksOf(filePlan, images.name)
    .map((nodes) => [...new Set(nodes.flatMap(({ inputs }) => inputs))].filter(isParameter))
    .filter((names) => names.length > 0);
}

/** The network holds a weight as `permute(order)` of the file's: the order [1, 0] turns [out, in] into [in, out]. */
function networkShape({ shape, order }: OnnxWeight): number[] {
  return order.map((axis) => shape[axis] as number);
}

function toNetworkLayout({ shape, order }: OnnxWeight, values: Float32Array): Float32Array {
  return transposed({ shape, values }, order).values;
}

function toFileLayout(weight: OnnxWeight, values: Float32Array): Float32Array {
  const inverseOrder = weight.order.map((_, axis) => weight.order.indexOf(axis));
  return transposed({ shape: networkShape(weight), values }, inverseOrder).values;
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
  const torchMomentum = Number(Math.min(momentum, 1 - momentum).toPrecision(4));
  return torchMomentum > 0 ? torchMomentum : undefined;
}
