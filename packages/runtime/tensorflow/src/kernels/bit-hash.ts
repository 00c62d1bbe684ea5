import { BIT_HASH_ROW, bitHashMultipliers, bitHashOf } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import type { TfjsBackend } from '../backend/backend-contract.ts';
import { boolAttribute, type Graph, type GraphNode, typeAttribute } from '../compile/graph.ts';
import { DT, numElements } from '../dtypes.ts';
import type { Kernel } from './kernel.ts';

/**
 * Implements `bitHash` of @circlet/ops, a 64-bit checksum of a tensor's bits with which ranks compare their weights. It
 * lays the bits out as a matrix of integers, and takes weighted sums over the columns and then the rows.
 *
 * A traced graph uses TensorFlow's int64, which tfjs lacks. int32 would not do, because TensorFlow computes it on the
 * host even with a GPU. In eager mode, the values are read and hashed in JavaScript.
 */
export function bitHashKernel(tfjs: TfjsBackend): Kernel {
  return ({ x }, _attributes, backend) => {
    const trace = tfjs.activeProgram()?.trace;
    if (trace === undefined) return tf.tensor1d(bitHashOf((x as tf.Tensor).dataSync<'float32'>()), 'int32');
    const [flat] = backend.getInputTensorIds([tf.reshape(x as tf.Tensor, [-1])]);
    return backend.createOutputTensor(trace.register(hashNode(trace.graph, trace.float32(flat as number))));
  };
}

/** Adds graph nodes that hash the bits of a flat tensor, as a weighted int64 sum over its rows and columns. */
function hashNode(graph: Graph, flat: GraphNode): GraphNode {
  const length = numElements(flat.shape);
  const columns = Math.min(length, BIT_HASH_ROW);
  const rows = Math.ceil(length / columns);
  const int64 = typeAttribute('T', DT.INT64);
  const multipliers = (count: number): GraphNode =>
    graph.constant([count], DT.INT64, bitHashMultipliers().slice(0, count));
  const weightedSum = (values: GraphNode, count: number): GraphNode => {
    const products = graph.add1('Mul', [values, multipliers(count)], [int64]);
    const axis = graph.constant([], DT.INT32, Int32Array.of(-1));
    const attributes = [int64, typeAttribute('Tidx', DT.INT32), boolAttribute('keep_dims', false)];
    return graph.add1('Sum', [products, axis], attributes);
  };
  let values = flat;
  if (rows * columns > length) {
    // The padding happens in float32, because TensorFlow pads integers on the host.
    const padding = graph.constant([1, 2], DT.INT32, Int32Array.of(0, rows * columns - length));
    const attributes = [typeAttribute('T', DT.FLOAT), typeAttribute('Tpaddings', DT.INT32)];
    values = graph.add1('Pad', [flat, padding], attributes);
  }
  // The reshape comes first: TensorFlow moves a later one before the cast, and reshapes int32 tensors on the host.
  const words = graph.bitcast(graph.reshape(values, [rows, columns]), DT.INT32);
  const hash = weightedSum(weightedSum(graph.cast(words, DT.INT64), columns), rows);
  return graph.bitcast(hash, DT.INT32);
}
