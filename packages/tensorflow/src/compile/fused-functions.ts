import type * as tf from '@tensorflow/tfjs-core';
import type { TfjsBackend } from '../backend/backend-contract.ts';
import { DT } from '../dtypes.ts';
import type { Runtime } from '../runtime.ts';
import { addFunction } from './add-function.ts';
import { type FusedFunction, Trace } from './trace.ts';
import { readEager } from './traced-program.ts';

/**
 * Caches the small elementwise functions that Winograd convolutions call. XLA compiles each one when it first runs, so
 * that a chain of slices, products and sums takes one pass over memory. There is one function for each name and input
 * shape, and all graphs of the process share it.
 */
export class FusedFunctions {
  readonly #runtime: Runtime;
  readonly #tfjs: TfjsBackend;
  readonly #cache = new Map<string, FusedFunction>();

  constructor(runtime: Runtime, tfjs: TfjsBackend) {
    this.#runtime = runtime;
    this.#tfjs = tfjs;
  }

  /** Returns the function for a float32 input, and traces `body` if it is new. Name and shape must determine it. */
  get(name: string, shape: readonly number[], body: (x: tf.Tensor) => tf.Tensor): FusedFunction {
    const key = `${name}_${shape.join('x')}`;
    const fused = this.#cache.get(key) ?? this.#trace(`circlet_${key}`, shape, body);
    this.#cache.set(key, fused);
    return fused;
  }

  #trace(name: string, inputShape: readonly number[], body: (x: tf.Tensor) => tf.Tensor): FusedFunction {
    const { backend } = this.#tfjs;
    const trace = new Trace(
      this.#runtime.api,
      { precision: 'fp32', emulatesBf16: false, cancellable: false },
      { where: () => `in ${name}`, readEager: (id) => readEager(this.#runtime, this.#tfjs, id) },
    );
    try {
      const input = trace.graph.placeholder('x', inputShape, DT.FLOAT);
      const output = this.#tfjs.tracing({ trace }, () => {
        const result = body(backend.createOutputTensor(trace.register(input)));
        return trace.node(backend.getInputTensorIds([result])[0] as number);
      });
      addFunction(this.#runtime, name, { graph: trace.graph, inputs: [input], outputs: [output], effects: [] });
      return { name, shape: output.shape };
    } finally {
      trace.graph.delete();
    }
  }
}
