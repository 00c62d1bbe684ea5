import { numElements } from '@circlet/common';
import * as tf from '@tensorflow/tfjs-core';
import {
  type Comparison,
  type Constant,
  type Elementwise,
  type GraphOp,
  type GraphValue,
  isBatchSized,
  type Reduction,
  TRACED_BATCH,
} from './graph.ts';

// These functions add an op to a graph and work out its shape. An op that would change nothing is left out.
// Tracing uses a batch of `TRACED_BATCH`, a prime, so its multiples mark the sizes that depend on the batch.

/** Refuses a form of an op that the graph cannot express. The message continues the op's name, as in "with padding". */
export class UnsupportedForm extends Error {}

export function assertSupported(condition: boolean, form: string): asserts condition {
  if (!condition) throw new UnsupportedForm(form);
}

export function node(op: GraphOp, shape: readonly number[]): GraphValue {
  return { kind: 'computed', shape, op };
}

/** Returns a constant that repeats one value, by default a scalar. */
export function filled(value: number, shape: readonly number[] = []): Constant {
  const name = ['number', String(value).replace('+', ''), ...shape].join('_');
  return { kind: 'constant', name, shape, values: new Float32Array(numElements(shape)).fill(value) };
}

function broadcastShape(shapes: readonly (readonly number[])[]): number[] {
  return shapes.reduce<number[]>((all, shape) => tf.backend_util.assertAndGetBroadcastShape(all, [...shape]), []);
}

export function binary(kind: Elementwise, a: GraphValue, b: GraphValue): GraphValue {
  return node({ kind, a, b }, broadcastShape([a.shape, b.shape]));
}

/** `xs` is [a, b, ifTrue, ifFalse], as in `torch.where(a > b, ifTrue, ifFalse)`. */
export function select(comparison: Comparison, ...xs: [GraphValue, GraphValue, GraphValue, GraphValue]): GraphValue {
  return node({ kind: 'select', comparison, xs }, broadcastShape(xs.map(({ shape }) => shape)));
}

export function reduce(name: Reduction, x: GraphValue, axes: readonly number[], keepDims: boolean): GraphValue {
  if (axes.length === 0) return x;
  const reducedAxis = keepDims ? [1] : [];
  const shape = x.shape.flatMap((size, axis) => (axes.includes(axis) ? reducedAxis : [size]));
  const isGlobalPool = name === 'Mean' && x.shape.length === 4 && axes.join() === '1,2' && !keepDims;
  return node(isGlobalPool ? { kind: 'mean', x } : { kind: 'reduce', name, x, axes, keepDims }, shape);
}

export function reshape<X extends GraphValue>(
  x: X,
  shape: readonly number[],
): X extends Constant ? Constant : GraphValue;
export function reshape(x: GraphValue, shape: readonly number[]): GraphValue {
  if (x.shape.join() === shape.join()) return x;
  if (x.kind === 'constant') return { ...x, name: `${x.name}.as_${shape.join('x')}`, shape };
  // Two reshapes in a row become one.
  if (x.kind === 'computed' && (x.op.kind === 'reshape' || x.op.kind === 'flatten')) return reshape(x.op.x, shape);
  if (x.shape.length === 4 && shape.length === 2 && shape[0] === TRACED_BATCH && x.shape[0] === TRACED_BATCH) {
    return node({ kind: 'flatten', x }, shape);
  }
  assertSupported(shape.filter(isBatchSized).length <= 1, 'to a shape in which two sizes depend on the batch size');
  return node({ kind: 'reshape', x, sides: shape.map((size) => (isBatchSized(size) ? -1 : size)) }, shape);
}

export function transpose(x: GraphValue, order: readonly number[]): GraphValue {
  if (order.every((axis, index) => axis === index)) return x;
  const pick = (values: readonly number[]): number[] => order.map((axis) => values[axis] as number);
  if (x.kind === 'computed' && x.op.kind === 'transpose') return transpose(x.op.x, pick(x.op.order));
  return node({ kind: 'transpose', x, order }, pick(x.shape));
}

/** Takes `count` entries along an axis, from index `first` in steps of `step`, which may be negative. */
export function slice(x: GraphValue, axis: number, first: number, count: number, step = 1): GraphValue {
  if (count === x.shape[axis] && step === 1) return x;
  if (step !== 1)
    return gather(
      x,
      axis,
      Array.from({ length: count }, (_, index) => first + index * step),
    );
  assertNotBatchAxis(x, axis);
  return node({ kind: 'slice', x, axis, first, count }, x.shape.with(axis, count));
}

export function gather(x: GraphValue, axis: number, indices: readonly number[]): GraphValue {
  assertNotBatchAxis(x, axis);
  return node({ kind: 'gather', x, axis, indices }, x.shape.with(axis, indices.length));
}

export function pad(x: GraphValue, paddings: readonly (readonly [number, number])[]): GraphValue {
  const shape = paddings.map(([before, after], axis) => {
    if (before + after > 0) assertNotBatchAxis(x, axis);
    return before + (x.shape[axis] as number) + after;
  });
  return node({ kind: 'pad', x, paddings }, shape);
}

function assertNotBatchAxis(x: GraphValue, axis: number): void {
  assertSupported(!isBatchSized(x.shape[axis] as number), 'along the axis of the batch');
}

export function concat(xs: readonly GraphValue[], axis: number): GraphValue {
  const [first] = xs as [GraphValue];
  const size = xs.reduce((sum, { shape }) => sum + (shape[axis] as number), 0);
  return xs.length === 1 ? first : node({ kind: 'concat', xs, axis }, first.shape.with(axis, size));
}

export function matMul(a: GraphValue, b: GraphValue): GraphValue {
  const outer = broadcastShape([a.shape.slice(0, -2), b.shape.slice(0, -2)]);
  const shape = [...outer, a.shape.at(-2) as number, b.shape.at(-1) as number];
  const isLinear = shape.length === 2 && b.kind === 'constant';
  return node(isLinear ? { kind: 'linear', x: a, weight: b, bias: null } : { kind: 'batchMatMul', a, b }, shape);
}

/**
 * Repeats x along each axis. An axis of size 1 is broadcast by adding zeros. Along the batch axis, those zeros are one
 * value of each of the `images` times 0, so that the graph works at any batch size without ops on shapes.
 */
export function tile(x: GraphValue, repeats: readonly number[], images: GraphValue): GraphValue {
  return repeats.reduce((value, copies, axis) => {
    if (copies === 1) return value;
    const zerosShape = value.shape.map((_, other) => (other === axis ? copies : 1));
    if (!isBatchSized(copies)) {
      return value.shape[axis] === 1
        ? binary('add', value, filled(0, zerosShape))
        : concat(Array<GraphValue>(copies).fill(value), axis);
    }
    assertSupported(
      copies === TRACED_BATCH && value.shape[axis] === 1,
      'by the batch size, other than of an axis of size 1',
    );
    const firstValue_B111 = [1, 2, 3].reduce((rest, imageAxis) => slice(rest, imageAxis, 0, 1), images);
    return binary('add', value, reshape(binary('multiply', firstValue_B111, filled(0)), zerosShape));
  }, x);
}
