import { mustBeGroupOfOne } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import type { KernelBackend, TfjsBackend } from '../backend/backend-contract.ts';
import type { GraphNode } from '../compile/graph.ts';
import type { CollectiveGraph } from '../compile/collective-graph.ts';
import type { CollectiveRequest } from '../compile/collective-request.ts';
import { numElements } from '../dtypes.ts';
import type { Port } from '../engine.ts';
import type { Kernel } from './kernel.ts';

/**
 * Implements all-reduce, all-gather and reduce-scatter for @circlet/ops. While a graph is traced, each adds a
 * node at which tensors leave the running graph, are exchanged with the other ranks, and return. In eager mode, or in a graph that is compiled without `ports`, these ops return their inputs.
 */
export function collectiveKernels(tfjs: TfjsBackend): Record<string, Kernel> {
  /** Returns a collective op's flattened results, or null if the graph has none. */
  const addCollective = (
    values: readonly tf.TensorInfo[],
    backend: KernelBackend,
    addOp: (collectives: CollectiveGraph, nodes: readonly GraphNode[]) => readonly GraphNode[],
    skipsFloat32Cast = false,
  ): tf.Tensor[] | null => {
    const program = tfjs.activeProgram();
    if (program?.collectives === undefined) {
      return null;
    }
    const { trace } = program;
    const nodes = backend
      .getInputTensorIds(values)
      .map((id) => (skipsFloat32Cast ? trace.node(id) : trace.float32(id)));
    return addOp(program.collectives, nodes).map((node) => backend.createOutputTensor(trace.register(node)));
  };

  /** Reduces each tensor over the ranks. The attribute `operation` chooses between the sum and the maximum. */
  const allReduce = (values: tf.Tensor[], attributes: tf.NamedAttrMap, backend: KernelBackend): tf.Tensor[] => {
    const request = requestOf(attributes);
    const reduced =
      attributes['bf16'] === true
        ? addCollective(
            values,
            backend,
            (collectives, nodes) => collectives.allReduceInBf16(request, nodes),
            /* skipsFloat32Cast */ true,
          )
        : addCollective(values, backend, (collectives, nodes) => collectives.allReduce(request, nodes));
    return values.map((value, index) =>
      reduced === null ? tf.clone(value) : tf.reshape(reduced[index] as tf.Tensor, value.shape),
    );
  };

  return {
    CircletAllReduce: ({ x }, attributes, backend) => allReduce([x as tf.Tensor], attributes, backend)[0] as tf.Tensor,

    CircletAllReduceMax: ({ x }, attributes, backend) =>
      allReduce([x as tf.Tensor], attributes, backend)[0] as tf.Tensor,

    CircletAllReduceBucket: (inputs, attributes, backend) =>
      allReduce(Object.values(inputs) as tf.Tensor[], attributes, backend),

    CircletReduceScatter({ x }, attributes, backend) {
      const value = x as tf.Tensor;
      const rowsByRank = attributes['counts'] as number[];
      const shape = [rowsByRank[attributes['rank'] as number] as number, ...value.shape.slice(1)];
      const perRow = numElements(value.shape.slice(1));
      const request = { ...requestOf(attributes), counts: rowsByRank.map((count) => count * perRow) };
      const reduced = addCollective([value], backend, (collectives, [node]) => [
        collectives.exchange({ ...request, kind: 'reduceScatter' }, node as GraphNode, numElements(shape)),
      ]);
      if (reduced === null) {
        mustBeGroupOfOne(rowsByRank);
        return tf.clone(value);
      }
      return tf.reshape(reduced[0] as tf.Tensor, shape);
    },

    CircletAllGather({ x }, attributes, backend) {
      const value = x as tf.Tensor;
      const rowsByRank = attributes['counts'] as number[];
      const perRow = numElements(value.shape.slice(1));
      const totalRows = rowsByRank.reduce((sum, count) => sum + count, 0);
      const request = { ...requestOf(attributes), counts: rowsByRank.map((count) => count * perRow) };
      const gathered = addCollective([value], backend, (collectives, [node]) => [
        collectives.exchange({ ...request, kind: 'allGather' }, node as GraphNode, totalRows * perRow),
      ]);
      if (gathered === null) {
        mustBeGroupOfOne(rowsByRank);
        return tf.clone(value);
      }
      return tf.reshape(gathered[0] as tf.Tensor, [totalRows, ...value.shape.slice(1)]);
    },
  };
}

function requestOf(attributes: tf.NamedAttrMap): Omit<CollectiveRequest, 'kind'> {
  const request = { name: attributes['name'] as string, lane: attributes['lane'] as Port['lane'] };
  return attributes['operation'] === 'max' ? { ...request, operation: 'max' } : request;
}
