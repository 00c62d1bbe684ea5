import * as tf from '@tensorflow/tfjs-core';
import type { Engine } from './engine.ts';

const SIDE = 256;

/** float32 represents 1 + LOW_BIT and the product's partial sums exactly. TF32's 10-bit mantissa rounds it to 1. */
const LOW_BIT = 2 ** -12;

/**
 * Multiplies two float32 matrices, and returns how much of an operand's 12th mantissa bit arrives in the product: 1 if the device
 * computes in float32, and 0 if it rounds to TF32.
 *
 * @param xla - Whether XLA compiles the product.
 */
export async function float32BitInProduct(engine: Engine, xla: boolean): Promise<number> {
  const matrix = { shape: [SIDE, SIDE], dtype: 'float32' } as const;
  using program = engine.compile({
    name: 'tf32-check',
    precision: 'fp32',
    ports: false,
    xla,
    variables: {},
    inputs: { x: matrix, weight: matrix },
    // The division gives XLA something to fuse, so that it generates the product's kernel instead of calling cuBLAS.
    body: ({ inputs }) => ({
      y: tf.matMul(inputs['x'] as tf.Tensor, tf.div(inputs['weight'] as tf.Tensor, SIDE)),
    }),
  });
  const filled = (value: number): Float32Array => new Float32Array(SIDE * SIDE).fill(value);
  using y = (await program.run({ x: filled(1 + LOW_BIT), weight: filled(1) }))['y'];
  const [value = NaN] = (await y?.read()) ?? [];
  return (value - 1) / LOW_BIT;
}
