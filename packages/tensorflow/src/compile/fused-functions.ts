import type * as tf from '@tensorflow/tfjs-core';
import type { TfjsBackend } from '../backend/backend-contract.ts';
import { DT } from '../dtypes.ts';
import type { Runtime } from '../runtime.ts';
import { addFunction } from './add-function.ts';
import { type FusedFunction, Trace } from './trace.ts';
import { readEager } from './traced-program.ts';

/**
 * Functions of elementwise ops that programs call. XLA compiles each into loops of its own when it first runs, so that a chain of slices,
 * products and sums is one pass over memory. They are the eager context's, like programs, and serve all programs of the process: there
 * are as many as there are shapes.
 */
export class FusedFunctions {
  readonly #runtime: Runtime;
  readonly #tfjs: TfjsBackend;
  readonly #known = new Map<string, FusedFunction>();

  constructor(runtime: Runtime, tfjs: TfjsBackend) {
    this.#runtime = runtime;
    this.#tfjs = tfjs;
  }

  /**
   * The function of this name for a float32 input of this shape.
   * @param name says with the shape all that the body depends on
   */
  get(name: string, shape: readonly number[], body: (x: tf.Tensor) => tf.Tensor): FusedFunction {
    const key = `${name}_${shape.join('x')}`;
    const known = this.#known.get(key) ?? this.#traced(`circlet_${key}`, shape, body);
    this.#known.set(key, known);
    return known;
  }

  #traced(name: string, inputShape: readonly number[], body: (x: tf.Tensor) => tf.Tensor): FusedFunction {
    const { backend } = this.#tfjs;
    const trace = new Trace(
      this.#runtime.api,
      { precision: 'fp32', emulatesBf16: false, cancellable: false },
      {
        where: () => `in ${name}`,
        readEager: (id) => readEager(this.#runtime, this.#tfjs, id),
      },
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
