import type { BatchNormMode } from '@circlet/ops';
import type { Tensor } from '@tensorflow/tfjs-core';
import type { OnnxNode } from './graph.ts';
import type { Value } from './value.ts';

/** Decides what batch norms and dropout do. A backbone's `ForwardContext` has these fields, and explains them. */
export interface Mode extends BatchNormMode {
  readonly dropoutSeed?: Tensor;
  recordStatistics?(
    mean: { readonly buffer: string; readonly value: Tensor },
    variance: { readonly buffer: string; readonly value: Tensor },
  ): void;
}

/** A node that is being run. */
export interface OpCall extends OnnxNode {
  readonly opset: number;
  readonly mode: Mode;
  /** The node's position among those that run, which gives each dropout its own masks. */
  readonly index: number;
}

/** A node's inputs. The first two are typed as present for convenience, and an optional input may be undefined. */
export type Inputs = readonly [Value, Value, ...(Value | undefined)[]];

/**
 * Implements an ONNX op with tfjs ops. The same function trains, infers shapes and folds constants, so it must never
 * read a tensor's values. It throws a plain `Error` for what it cannot do, and the interpreter adds the node and a code.
 */
export interface Op {
  run(inputs: Inputs, node: OpCall): Value | readonly Value[];
  /** The positions of the inputs that `run` reads with `numbersOf`. An initializer there never becomes a parameter. */
  readonly constantInputs?: readonly number[];
  /** Describes a form of the op that is not supported, such as `mode=wrap`, if the node has it. */
  refuses?(node: OnnxNode, opset: number): string | undefined;
}

export type OpTable = Readonly<Record<string, Op>>;

/** Returns an attribute, or its default. The type is that of the default. */
export function attribute(node: OnnxNode, name: string, fallback: number): number;
export function attribute(node: OnnxNode, name: string, fallback: string): string;
export function attribute(node: OnnxNode, name: string, fallback: readonly number[]): readonly number[];
export function attribute(node: OnnxNode, name: string, fallback: unknown): unknown {
  const value = node.attributes[name] ?? fallback;
  if (typeof value !== typeof fallback || Array.isArray(value) !== Array.isArray(fallback)) {
    throw new Error(`its attribute ${name} has the wrong type`);
  }
  return value;
}
