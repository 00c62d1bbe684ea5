import * as tf from '@tensorflow/tfjs-core';
import type { OnnxType } from '../graph.ts';
import { attribute, type Op, type OpCall, type OpTable } from '../op.ts';
import { aligned, isConstant, numbersOf, tensorOf, type Value, valueOf } from '../value.ts';

// A `Value` is a tensor or a constant whose axes may be stored in another `order` than ONNX's, like `channels_last`.

type Binary = (a: tf.Tensor, b: tf.Tensor) => tf.Tensor;

/** Applies an elementwise function to a value, in whatever order its axes are stored. */
export function mapValue(x: Value, compute: (x: tf.Tensor) => tf.Tensor): Value {
  return valueOf(compute(tensorOf(x, x.order)), x.order);
}

export function unary(compute: (x: tf.Tensor, node: OpCall) => tf.Tensor): Op {
  return { run: ([x], node) => mapValue(x, (tensor) => compute(tensor, node)) };
}

/** Combines any number of values from left to right, with broadcasting. */
export function combine(values: readonly (Value | undefined)[], compute: Binary): Value {
  // `aligned` gives all tensors the same order of axes, so that they broadcast against each other.
  const { tensors, order } = aligned(values.filter((value) => value !== undefined));
  return valueOf(
    tensors.reduce((a, b) => compute(a, b)),
    order,
  );
}

function binary(compute: Binary): Op {
  return {
    run: (inputs) => combine(inputs, compute),
    // Before op set 7, `axis` replaced NumPy's rule of broadcasting. `refuses` names such an unsupported form.
    refuses: ({ attributes }) => ('axis' in attributes ? 'axis' : undefined),
  };
}

/** tfjs's gradients of `maximum` and `minimum` do not undo broadcasting, so the operands are broadcast first. */
export function onEqualShapes(compute: Binary): Binary {
  return (a, b) => {
    const shape = tf.backend_util.assertAndGetBroadcastShape(a.shape, b.shape);
    return compute(tf.broadcastTo(a, shape), tf.broadcastTo(b, shape));
  };
}

/** ONNX rounds the quotient of integers toward zero, and tfjs rounds it down. */
function divide(a: tf.Tensor, b: tf.Tensor): tf.Tensor {
  if (a.dtype === 'float32') return tf.div(a, b);
  const floor = tf.floorDiv(a, b);
  const isNegativeInexact = tf.logicalAnd(tf.less(floor, tf.zerosLike(floor)), tf.notEqual(tf.mul(floor, b), a));
  return tf.add(floor, tf.cast(isNegativeInexact, 'int32'));
}

/** C's `fmod` has the sign of the dividend. */
function fmod(a: tf.Tensor, b: tf.Tensor): tf.Tensor {
  return tf.mul(tf.sign(a), tf.mod(tf.abs(a), tf.abs(b)));
}

/** Norms and GELU use these exponents, for which `pow` is many times slower. */
const POWERS: ReadonlyMap<number | undefined, (x: tf.Tensor) => tf.Tensor> = new Map([
  [0.5, tf.sqrt],
  [2, tf.square],
  [3, (x: tf.Tensor) => tf.mul(tf.square(x), x)],
]);

function power(x: Value, exponent: Value): Value {
  const base = cast(x, 'float32');
  const fastPower =
    isConstant(exponent) && exponent.shape.length === 0 ? POWERS.get(numbersOf(exponent)[0]) : undefined;
  return cast(fastPower ? mapValue(base, fastPower) : combine([base, cast(exponent, 'float32')], tf.pow), x.dtype);
}

/** Maps the supported values of TensorProto.DataType to the types that stand for them. */
export const TYPES: ReadonlyMap<number, OnnxType> = new Map([
  ...[1, 10, 11, 16].map((type) => [type, 'float32'] as const), // float32, float16, float64 and bfloat16
  ...[2, 3, 4, 5, 6, 7, 12, 13].map((type) => [type, 'int32'] as const), // signed and unsigned, of 8 to 64 bits
  [9, 'bool'] as const,
]);

/** A constant stays one, even if its type comes from an activation, as in `CastLike`. */
export function cast(x: Value, dtype: OnnxType): Value {
  if (x.dtype === dtype) return x;
  if (!isConstant(x)) return mapValue(x, (tensor) => tf.cast(tensor, dtype));
  const numbers = numbersOf(x);
  const values = {
    float32: () => Float32Array.from(numbers),
    int32: () => Int32Array.from(numbers, (value) => tf.util.clamp(-(2 ** 31), value, 2 ** 31 - 1)),
    bool: () => Uint8Array.from(numbers, (value) => (value === 0 ? 0 : 1)),
  }[dtype]();
  return valueOf({ dtype, shape: x.shape, values });
}

const FUNCTIONS: Readonly<Record<string, (x: tf.Tensor) => tf.Tensor>> = {
  Abs: tf.abs,
  Acos: tf.acos,
  Acosh: tf.acosh,
  Asin: tf.asin,
  Asinh: tf.asinh,
  Atan: tf.atan,
  Atanh: tf.atanh,
  Ceil: tf.ceil,
  Cos: tf.cos,
  Cosh: tf.cosh,
  Erf: tf.erf,
  Exp: tf.exp,
  Expm1: tf.expm1,
  Floor: tf.floor,
  IsNaN: tf.isNaN,
  Log: tf.log,
  Log1p: tf.log1p,
  Neg: tf.neg,
  Not: tf.logicalNot,
  Reciprocal: tf.reciprocal,
  Round: tf.round,
  Sigmoid: tf.sigmoid,
  Sign: tf.sign,
  Sin: tf.sin,
  Sinh: tf.sinh,
  Softplus: tf.softplus,
  Sqrt: tf.sqrt,
  Tan: tf.tan,
  Tanh: tf.tanh,
};

/** Arithmetic, comparisons, logic and casts. */
export const ELEMENTWISE_OPS: OpTable = {
  ...Object.fromEntries(Object.entries(FUNCTIONS).map(([name, compute]) => [name, unary((x) => compute(x))])),
  Add: binary(tf.add),
  Sub: binary(tf.sub),
  Mul: binary(tf.mul),
  Div: binary(divide),
  Sum: binary(tf.add),
  Max: binary(onEqualShapes(tf.maximum)),
  Min: binary(onEqualShapes(tf.minimum)),
  Mean: { run: (inputs) => mapValue(combine(inputs, tf.add), (sum) => tf.div(sum, inputs.length)) },
  Mod: { run: (inputs, node) => combine(inputs, attribute(node, 'fmod', 0) === 0 ? tf.mod : fmod) },
  Pow: { run: ([x, exponent]) => power(x, exponent) },
  Equal: binary(tf.equal),
  Greater: binary(tf.greater),
  GreaterOrEqual: binary(tf.greaterEqual),
  Less: binary(tf.less),
  LessOrEqual: binary(tf.lessEqual),
  And: binary(tf.logicalAnd),
  Or: binary(tf.logicalOr),
  Xor: binary(tf.logicalXor),
  IsInf: unary((x, node) => {
    // Nothing equals NaN, so a sign that is turned off is never detected.
    const detects = (name: string, infinity: number): tf.Tensor =>
      tf.equal(x, attribute(node, name, 1) === 0 ? NaN : infinity);
    return tf.logicalOr(detects('detect_positive', Infinity), detects('detect_negative', -Infinity));
  }),
  Where: {
    run(inputs) {
      const { tensors, order } = aligned(inputs as readonly Value[]);
      return valueOf(tf.where(...(tensors as [tf.Tensor, tf.Tensor, tf.Tensor])), order);
    },
  },
  Cast: {
    refuses: (node) => (TYPES.has(attribute(node, 'to', 0)) ? undefined : `to=${attribute(node, 'to', 0)}`),
    run: ([x], node) => cast(x, TYPES.get(attribute(node, 'to', 0)) as OnnxType),
  },
  CastLike: { run: ([x, like]) => cast(x, like.dtype) },
};
