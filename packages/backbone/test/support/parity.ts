import '@tensorflow/tfjs'; // the cpu backend and the gradients of tfjs's own ops, which tfjs-core alone does not register
import { goldenValue, pattern } from '@circlet/testing/golden-values';
import * as tf from '@tensorflow/tfjs-core';
import { expect } from 'vitest';
import { type ForwardContext, type Network } from '../../src/index.ts';
import { build, golden, type GoldenCase } from './golden.ts';

/**
 * PyTorch computed in float64, the cpu backend in float32. Some fifty layers, with batch norms over as few as 4 values per
 * channel behind them, leave about 1e-5 relative; 1e-3 of the largest value has two decades to spare and still
 * fails for a wrong epsilon, padding, layout or variance.
 */
const TOLERANCE = 1e-3;
/** PyTorch's own float32 is up to 1.9e-3 away from its float64 here, where a ReLU's input changes sign by rounding. */
const GRADIENT_TOLERANCE = 5e-3;

/** Gradients are slow on the cpu backend, so `test` checks the first case of these families and `test-long` checks the rest. */
export const QUICK_GRADIENT_CASES = (['iresnet', 'resnet50', 'bn-inception'] as const).map(
  (family) => golden.cases.find(({ options }) => options.family === family) as GoldenCase,
);

export const titled = (cases: readonly GoldenCase[]) => cases.map((one) => [JSON.stringify(one.options), one] as const);

export async function useCpuBackend(): Promise<void> {
  tf.env().set('PROD', true); // no advice to install another backend
  await tf.setBackend('cpu');
}

export function expectGradientsOfPyTorch(one: GoldenCase): void {
  const network = build(one);
  const names = Object.keys(one.gradients);
  const forward = context(network, one, { training: true });
  const { value, grads } = tf.valueAndGrads((...tensors: tf.Tensor[]) => {
    const parameters = Object.fromEntries(names.map((name, index) => [name, tensors[index] as tf.Tensor]));
    const { embeddings_BD, features_BD, penalty = 0 } = network.forward(images(one), { ...forward, parameters });
    const weighted = (x: tf.Tensor, key: number) => tf.sum(tf.mul(x, tf.tensor(pattern(key, x.size), x.shape)));
    return tf.add<tf.Scalar>(tf.add(weighted(embeddings_BD, 1001), weighted(features_BD, 1002)), penalty);
  })(names.map((name) => forward.parameters[name] as tf.Tensor));
  expectNear(value.dataSync()[0] ?? NaN, one.loss, Math.max(1, Math.abs(one.loss)), 'loss');
  const largest = Math.max(...Object.values(one.gradients).map(([, norm]) => norm));
  names.forEach((name, index) => {
    const [product, norm] = one.gradients[name] ?? [NaN, NaN];
    const values = grads[index]?.dataSync() ?? new Float32Array();
    // A bias before a batch norm has gradient 0 up to rounding, so small ones are held to the largest.
    const scale = Math.max(norm, 1e-3 * largest);
    expectNear(length(values), norm, scale, `${name}, length`, GRADIENT_TOLERANCE);
    expectNear(
      dot(values, pattern(2000 + index, values.length)),
      product,
      scale,
      `${name}, product`,
      GRADIENT_TOLERANCE,
    );
  });
}

export function images({ options, batch }: GoldenCase): tf.Tensor4D {
  const shape: [number, number, number, number] = [batch, ...options.inputShape];
  return tf.tensor4d(
    pattern(
      1000,
      shape.reduce((a, b) => a * b, 1),
    ),
    shape,
  );
}

/** The golden parameters; running statistics only where they may be read. */
export function context(network: Network, one: GoldenCase, { training }: { training: boolean }): ForwardContext {
  const order = [...Object.keys(one.gradients), ...Object.keys(one.statistics)];
  const tensors = (specs: readonly { name: string; shape: readonly number[] }[]) =>
    Object.fromEntries(
      specs.map(({ name, shape }) => [name, tf.tensor(goldenValue(name, order.indexOf(name), shape), [...shape])]),
    );
  const buffers = training ? {} : tensors(network.buffers);
  return { parameters: tensors(network.parameters), buffers, training, batchNorm: 'per-shard' };
}

export function expectClose(actual: ArrayLike<number>, expected: readonly number[]): void {
  expect(actual.length).toBe(expected.length);
  const scale = Math.max(...expected.map(Math.abs));
  const worst = Math.max(...expected.map((value, index) => Math.abs(value - (actual[index] ?? NaN))));
  expect(worst).toBeLessThan(TOLERANCE * scale);
}

export function expectNear(actual: number, expected: number, scale: number, what: string, tolerance = TOLERANCE): void {
  expect(Math.abs(actual - expected), `${what}: ${actual} against ${expected}`).toBeLessThan(tolerance * scale);
}

export const dot = (a: ArrayLike<number>, b: Float32Array): number =>
  b.reduce((sum, v, i) => sum + v * (a[i] ?? NaN), 0);
export const length = (a: ArrayLike<number>): number => Math.sqrt(dot(a, Float32Array.from(a)));
