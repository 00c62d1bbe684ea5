import { onnx } from '../../generated/onnx.js';
import { MAX_ONNX_GRAPH_BYTES } from '../limits.ts';

export interface OnnxNode {
  readonly opType: string;
  readonly name: string;
  readonly inputs: readonly string[];
  /** The attributes that are integers or lists of integers. */
  readonly integers: ReadonlyMap<string, readonly number[]>;
  /** The attributes that are floats. */
  readonly numbers: ReadonlyMap<string, number>;
}

/** The part of an ONNX graph that is needed to identify its weights. */
export interface OnnxGraph {
  /** The nodes, by the name of their first output. */
  readonly producers: ReadonlyMap<string, OnnxNode>;
  /** The name of the graph's first output. */
  readonly output: string;
}

/** Decodes a graph's protobuf messages. Returns null if it has no output, or exceeds `MAX_ONNX_GRAPH_BYTES`. */
export function decodeGraph(nodes: Iterable<Uint8Array>, outputs: Iterable<Uint8Array>): OnnxGraph | null {
  const producers = new Map<string, OnnxNode>();
  let numBytes = 0;
  for (const encoded of nodes) {
    numBytes += encoded.length;
    if (numBytes > MAX_ONNX_GRAPH_BYTES) return null;
    const { opType, name, input, output, attribute } = onnx.NodeProto.decode(encoded);
    const first = output[0];
    if (first === undefined) continue;
    const integers = new Map<string, readonly number[]>();
    const numbers = new Map<string, number>();
    for (const { name: key, i, ints, f } of attribute) {
      integers.set(key ?? '', Array.from(ints == null || ints.length === 0 ? [i] : ints, Number));
      numbers.set(key ?? '', f ?? 0);
    }
    producers.set(first, { opType, name, inputs: input, integers, numbers });
  }
  for (const encoded of outputs) return { producers, output: onnx.ValueInfoProto.decode(encoded).name };
  return null;
}
