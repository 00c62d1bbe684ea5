import * as tf from '@tensorflow/tfjs-core';
import { numElements } from './dtypes.ts';
import type { Engine, ProgramDefinition } from './engine.ts';

/** A benchmark that applies one matrix product or convolution repeatedly to its own output. */
export interface ProductChain {
  readonly name: string;
  readonly precision: ProgramDefinition['precision'];
  /** The number of products in one run. It should be large enough to hide the overhead of a run. */
  readonly chain: number;
  /** The shape of the input, and of each product. */
  readonly x: readonly number[];
  /** The shape of `weights`. Their values should map ones to ones, so that a chain of any length stays finite. */
  readonly weight: readonly number[];
  readonly weights: Float32Array;
  readonly product: (x: tf.Tensor, weight: tf.Tensor) => tf.Tensor;
  /** The number of timed runs. One more run before them optimizes the graph and compiles oneDNN's primitives. */
  readonly runs: number;
  /** Called with the largest value of each run's result. The input is all ones. */
  readonly onValue?: (largest: number | undefined) => void;
}

/** Measures the peak FLOP/s of an engine, from the fastest of several runs. */
export async function productRate(engine: Engine, definition: ProductChain): Promise<number> {
  const { name, precision, chain, x, weight, product, runs, onValue = () => undefined } = definition;
  const ones = new Float32Array(numElements(x)).fill(1);
  using input = engine.upload({ shape: x, dtype: 'float32' }, ones);
  using weights = engine.upload({ shape: weight, dtype: 'float32' }, definition.weights);
  using program = engine.compile({
    name,
    precision,
    ports: false,
    inputs: { x: { shape: x, dtype: 'float32' }, weight: { shape: weight, dtype: 'float32' } },
    variables: {},
    body: ({ inputs }) => {
      let y = inputs['x'] as tf.Tensor;
      for (let link = 0; link < chain; link++) y = product(y, inputs['weight'] as tf.Tensor);
      return { largest: tf.max(y) };
    },
  });
  let seconds = Infinity;
  for (let run = 0; run <= runs; run++) {
    const beginMs = performance.now();
    const { largest } = await program.run({ x: input, weight: weights });
    const [value] = (await largest?.read()) ?? [];
    if (run > 0) seconds = Math.min(seconds, (performance.now() - beginMs) / 1000);
    largest?.[Symbol.dispose]();
    onValue(value);
  }
  return (program.flops ?? NaN) / seconds;
}
