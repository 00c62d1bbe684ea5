import type { FusedLayer } from '@circlet/ops';
import type * as tf from '@tensorflow/tfjs-core';
import type { TfjsBackend } from '../backend/backend-contract.ts';
import type { FusedFunctions } from '../compile/fused-functions.ts';
import { floatAttribute, type GraphNode, typeAttribute } from '../compile/graph.ts';
import type { Trace } from '../compile/trace.ts';
import { DT, numElements } from '../dtypes.ts';
import { FUSED_ACTIVATIONS } from '../freeze/rules.ts';
import { gpusOf, type Runtime, usesOneDnn } from '../runtime.ts';
import { batchNormAttributes } from './batch-norm.ts';

// A fused layer is a chain of small ops, such as GELU or layer norm, that runs as one kernel to save passes over
// memory. On a CPU that kernel is an op of the oneDNN library, or else a function that XLA compiles
// (docs/contribute/design-notes.md#transformers-on-a-cpu).

/** A layer with fewer values stays separate ops, because it would not repay the time of its compilation. */
const MIN_VALUES = 2 ** 16;
/** A frozen graph runs far more often, so smaller layers repay compilation. */
const MIN_FROZEN_VALUES = 2 ** 13;

type OneDnnLayer = (trace: Trace, inputs: readonly GraphNode[], layer: FusedLayer) => GraphNode[] | null;

/** oneDNN computes these layers two to three times as fast as XLA does. Its sums are float32 for bf16 inputs too. */
const ONEDNN_LAYERS: Readonly<Record<string, OneDnnLayer>> = {
  layer_norm: (trace, inputs, { epsilon = 0 }) =>
    trace.run('_MklLayerNorm', [typeAttribute('T', DT.FLOAT), floatAttribute('epsilon', epsilon)], inputs, 1),
  // TensorFlow replaces this op with oneDNN's, which has no fp16 kernel on most CPUs.
  softmax: (trace, inputs) =>
    inputs[0]?.dtype === DT.BFLOAT16 ? trace.runUncast('Softmax', [typeAttribute('T', DT.BFLOAT16)], inputs, 1) : null,
  // This is a product with a row of ones. TensorFlow's Sum is four times as slow, and its BiasAddGrad adds in bf16.
  channel_sums: (trace, [x]) => {
    const { shape, dtype } = x as GraphNode;
    if (dtype === DT.HALF) return null;
    const channels = shape.at(-1) ?? 0;
    const rows = numElements(shape) / channels;
    const ones = trace.node(trace.createTensor([1, rows], DT.FLOAT, new Float32Array(rows).fill(1)));
    const operands = [trace.cast(ones, dtype), trace.graph.reshape(x as GraphNode, [rows, channels])];
    const [sums] = trace.runUncast('MatMul', [typeAttribute('T', dtype)], operands, 1);
    return [trace.graph.reshape(sums as GraphNode, [channels])];
  },
  // The next three are the parts of SyncBatchNorm. XLA takes ten times as long for their sums over all but the last axis.
  batch_norm: (trace, inputs, { epsilon = 0 }) =>
    trace.run('FusedBatchNormV3', batchNormAttributes(epsilon, false), inputs, 6).slice(0, 1),
  // On a CPU, the first two reserves of training are the mean and the biased variance.
  batch_norm_moments: (trace, inputs) => {
    const [ones, empty] = [onesFor(trace, inputs), trace.graph.constant([0], DT.FLOAT, new Float32Array())];
    const operands = [...inputs, ones, ones, empty, empty];
    return trace.run('FusedBatchNormV3', batchNormAttributes(1e-5, true), operands, 6).slice(3, 5);
  },
  // Outside training, the gradient takes the statistics as its first two reserves, and ignores the third.
  batch_norm_sums: (trace, inputs, { epsilon = 0 }) => {
    const ones = onesFor(trace, inputs);
    const operands = [...inputs.slice(0, 2), ones, ...inputs.slice(2), ones];
    return trace.run('FusedBatchNormGradV3', batchNormAttributes(epsilon, false), operands, 5).slice(1, 3);
  },
};

/** Returns a 1 for each channel of the first input. */
function onesFor(trace: Trace, [x]: readonly GraphNode[]): GraphNode {
  const channels = x?.shape.at(-1) ?? 0;
  return trace.graph.constant([channels], DT.FLOAT, new Float32Array(channels).fill(1));
}

/** Adds a fused layer to the CPU graph that is being traced. It returns null if the layer is to stay separate ops. */
export function addFusedLayer(
  runtime: Runtime,
  tfjs: TfjsBackend,
  functions: FusedFunctions,
  layer: FusedLayer,
): tf.Tensor[] | null {
  const trace = tfjs.activeProgram()?.trace;
  if (trace === undefined || trace.xla || gpusOf(runtime).length > 0) return null;
  if (!isWorthFusing(runtime, trace, layer)) return null;
  const inputs = tfjs.backend.getInputTensorIds(layer.inputs).map((id) => trace.node(id));
  const tensorOf = (node: GraphNode): tf.Tensor => tfjs.backend.createOutputTensor(trace.register(node));
  const oneDnnLayer = ONEDNN_LAYERS[layer.name];
  if (oneDnnLayer !== undefined) {
    if (!usesOneDnn(runtime)) return null;
    return oneDnnLayer(trace, inputs, layer)?.map(tensorOf) ?? null;
  }
  // Functions are cached by name, and epsilon is a constant in the body, so it is part of the name.
  const name = `${layer.name}${layer.epsilon ?? ''}`;
  // Under mixed precision, a layer between two matrix products keeps their 16-bit type, which saves a cast.
  const isBetweenProducts = layer.feedsProducts && inputs[0]?.dtype === trace.productType;
  const firstOutputType = isBetweenProducts ? trace.productType : DT.FLOAT;
  return trace.callFused(functions.get({ name, inputs, firstOutputType, body: layer.body }), inputs).map(tensorOf);
}

function isWorthFusing(runtime: Runtime, trace: Trace, { name, inputs }: FusedLayer): boolean {
  // Freezing merges a fused activation such as SiLU into the convolution before it, so it costs no compilation.
  if (trace.isFrozen && FUSED_ACTIVATIONS.has(name) && usesOneDnn(runtime)) return true;
  const minValues = trace.isFrozen ? MIN_FROZEN_VALUES : MIN_VALUES;
  return inputs.some(({ size }) => size >= minValues);
}
