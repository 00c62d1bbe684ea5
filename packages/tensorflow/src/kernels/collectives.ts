import { mustBeGroupOfOne } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import type { KernelBackend, TfjsBackend } from '../backend/backend-contract.ts';
import type { GraphNode } from '../compile/graph.ts';
import type { PortGraph, PortRequest } from '../compile/port-graph.ts';
import { numElements } from '../dtypes.ts';
import type { Port } from '../engine.ts';
import type { Kernel } from './kernel.ts';

/**
 * Implements all-reduce, all-gather and reduce-scatter for @circlet/ops. While a graph is traced, each adds a port: a node at which
 * tensors leave the running graph, are exchanged with the other ranks, and return. Its lane is the communication stream
 * that it uses. In eager mode, or in a graph that is compiled without ports, these ops return their inputs.
 */
export function collectiveKernels(tfjs: TfjsBackend): Record<string, Kernel> {
  /** Returns a collective op's flattened results, or null if the graph has no ports. */
  const addCollective = (
    values: readonly tf.TensorInfo[],
    backend: KernelBackend,
    port: (ports: PortGraph, nodes: readonly GraphNode[]) => readonly GraphNode[],
    keepsType = false,
  ): tf.Tensor[] | null => {
    const program = tfjs.activeProgram();
    if (program?.ports === undefined) {
      return null;
    }
    const { trace } = program;
    const nodes = backend.getInputTensorIds(values).map((id) => (keepsType ? trace.node(id) : trace.float32(id)));
    // XLA must not fuse ops from both sides of a collective op, because the fused kernel would wait for itself.
    trace.xla.cutAtPort();
    return port(program.ports, nodes).map((node) => backend.createOutputTensor(trace.register(node)));
  };
  const sumsOf = (values: readonly tf.Tensor[], attributes: tf.NamedAttrMap, backend: KernelBackend): tf.Tensor[] => {
    const request = requestOf(attributes);
    const sums =
      attributes['bf16'] === true
        ? addCollective(values, backend, (ports, nodes) => ports.allReduceInBf16(request, nodes), true)
        : addCollective(values, backend, (ports, nodes) => ports.allReduce(request, nodes));
    return values.map((value, index) =>
      sums === null ? tf.clone(value) : tf.reshape(sums[index] as tf.Tensor, value.shape),
    );
  };

  return {
    CircletAllReduce: ({ x }, attributes, backend) => sumsOf([x as tf.Tensor], attributes, backend)[0] as tf.Tensor,

    CircletAllReduceMax: ({ x }, attributes, backend) => sumsOf([x as tf.Tensor], attributes, backend)[0] as tf.Tensor,

    CircletReduceScatter({ x }, attributes, backend) {
      const value = x as tf.Tensor;
      const rows = attributes['counts'] as number[];
      const shape = [rows[attributes['rank'] as number] as number, ...value.shape.slice(1)];
      const request = { ...requestOf(attributes), counts: rows.map((count) => count * numElements(shape.slice(1))) };
      const sums = addCollective([value], backend, (ports, [node]) => [
        ports.exchange({ ...request, kind: 'reduceScatter' }, node as GraphNode, numElements(shape)),
      ]);
      if (sums === null) {
        mustBeGroupOfOne(rows);
        return tf.clone(value);
      }
      return tf.reshape(sums[0] as tf.Tensor, shape);
    },

    CircletAllReduceBucket: (inputs, attributes, backend) =>
      sumsOf(Object.values(inputs) as tf.Tensor[], attributes, backend),

    CircletAllGather({ x }, attributes, backend) {
      const value = x as tf.Tensor;
      const rows = attributes['counts'] as number[];
      const perRow = numElements(value.shape.slice(1));
      const totalRows = rows.reduce((sum, count) => sum + count, 0);
      const request = { ...requestOf(attributes), counts: rows.map((count) => count * perRow) };
      const gathered = addCollective([value], backend, (ports, [node]) => [
        ports.exchange({ ...request, kind: 'allGather' }, node as GraphNode, totalRows * perRow),
      ]);
      if (gathered === null) {
        mustBeGroupOfOne(rows);
        return tf.clone(value);
      }
      return tf.reshape(gathered[0] as tf.Tensor, [totalRows, ...value.shape.slice(1)]);
    },
  };
}

function requestOf(attributes: tf.NamedAttrMap): Omit<PortRequest, 'kind'> {
  const request = { name: attributes['name'] as string, lane: attributes['lane'] as Port['lane'] };
  return attributes['operation'] === 'max' ? { ...request, operation: 'max' } : request;
}
