import * as ops from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { numbers, runOnce, testEngine, testRuntime } from './support/engine.ts';

// A process has one runtime, so these tests switch it to emulation and back.
beforeAll(() => void Object.assign(testRuntime(), { emulatesBf16: true }));
afterAll(() => void Object.assign(testRuntime(), { emulatesBf16: false }));
const engine = testEngine();

const SIDE = 32;
const x = { shape: [SIDE, SIDE], values: numbers(SIDE * SIDE, 1) };
const w = { shape: [SIDE, SIDE], values: numbers(SIDE * SIDE, 2) };

/** The nearest bf16, ties to even: the upper half of a float32. */
function rounded(value: number): number {
  const bits = new Uint32Array(Float32Array.of(value).buffer);
  bits[0] = (bits[0]! + 0x7fff + ((bits[0]! >>> 16) & 1)) & 0xffff0000;
  return new Float32Array(bits.buffer)[0]!;
}

/** x · w in double precision, entry by entry. */
function product(round: (value: number) => number): Float64Array {
  return Float64Array.from({ length: SIDE * SIDE }, (_, at) => {
    const [row, column] = [Math.floor(at / SIDE), at % SIDE];
    let sum = 0;
    for (let k = 0; k < SIDE; k++) sum += round(x.values[SIDE * row + k]!) * round(w.values[SIDE * k + column]!);
    return sum;
  });
}

function worst(a: ArrayLike<number>, b: ArrayLike<number>): number {
  return Math.max(...Array.from(a, (value, index) => Math.abs(value - b[index]!)));
}

async function run(body: (a: tf.Tensor2D, b: tf.Tensor2D) => tf.Tensor): Promise<ArrayLike<number>> {
  const of = ({ inputs }: { readonly inputs: Readonly<Record<string, tf.Tensor>> }) => ({
    y: body(inputs['x'] as tf.Tensor2D, inputs['w'] as tf.Tensor2D),
  });
  const { y } = await runOnce(engine, { x, w }, of, 'bf16');
  return y!;
}

describe('emulated bf16', () => {
  it('rounds the operands of a product and sums in fp32', async () => {
    const values = await run(tf.matMul);
    // Sums of 32 numbers around 1 in float32.
    expect(worst(values, product(rounded))).toBeLessThan(1e-5);
    expect(
      worst(
        values,
        product((value) => value),
      ),
    ).toBeGreaterThan(1e-3);
  });

  it('rounds the operands of a gradient', async () => {
    // ∂/∂u Σ (u · bᵀ) ∘ a is a · b.
    const values = await run((a, b) => {
      const f = (u: tf.Tensor) => tf.sum<tf.Scalar>(tf.mul(tf.matMul(u as tf.Tensor2D, b, false, true), a));
      return tf.grad(f)(tf.ones([SIDE, SIDE]));
    });
    expect(worst(values, product(rounded))).toBeLessThan(1e-5);
  });

  it('rounds the operands of a Winograd convolution', async () => {
    const [shape, filterShape] = [[1, 8, 8, SIDE] as const, [3, 3, SIDE, SIDE] as const];
    const [values, weights] = [numbers(64 * SIDE, 3), numbers(9 * SIDE * SIDE, 4)];
    const convolution = (image: tf.Tensor, filter: tf.Tensor) =>
      tf.conv2d(image as tf.Tensor4D, filter as tf.Tensor4D, 1, 'same');
    const { y } = await runOnce(
      engine,
      { image: { shape, values }, filter: { shape: filterShape, values: weights } },
      ({ inputs }) => ({ y: convolution(inputs['image']!, inputs['filter']!) }),
      'bf16',
    );
    // Called outside of a program it is TensorFlow's own, in fp32.
    const expected = (round: (value: number) => number) =>
      convolution(tf.tensor(values.map(round), [...shape]), tf.tensor(weights.map(round), [...filterShape])).data();
    // The tolerance is for sums of 288 numbers around 1/3.
    expect(worst(y!, await expected(rounded))).toBeLessThan(1e-4);
    expect(worst(y!, await expected((value) => value))).toBeGreaterThan(3e-3);
  });

  it('does not round inside fp32() or in elementwise ops', async () => {
    expect(
      worst(
        await run((a, b) => ops.fp32(() => tf.matMul(a, b))),
        product((value) => value),
      ),
    ).toBeLessThan(1e-5);
    const sums = x.values.map((value, index) => value + w.values[index]!);
    expect(worst(await run(tf.add), sums)).toBe(0);
  });
});
