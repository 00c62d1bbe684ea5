import type * as tf from '@tensorflow/tfjs-core';
import type { Constant, GraphValue } from './graph.ts';

/** A traced call of a kernel, which is tfjs's implementation of one op, like an ATen kernel. */
export interface Recording {
  /** All inputs by name, or by position if the op takes a list. An optional input that is not given is missing. */
  readonly inputs: Readonly<Record<string, GraphValue>>;
  readonly attrs: tf.NamedAttrMap;
  /** The network's input. */
  readonly images: GraphValue;
  readonly value: (input: string) => GraphValue;
  /** Returns an input that must be a weight or a literal. */
  readonly constant: (input: string) => Constant;
}

/** Each of these functions records one kernel by its name: it adds ops to the graph, and returns their results. */
export type RecordedKernels = Readonly<Record<string, (call: Recording) => GraphValue | GraphValue[]>>;
