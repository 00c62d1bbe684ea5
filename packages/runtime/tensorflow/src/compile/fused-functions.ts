import * as tf from '@tensorflow/tfjs-core';
import type { TfjsBackend } from '../backend/backend-contract.ts';
import { DT } from '../dtypes.ts';
import type { Runtime } from '../runtime.ts';
import { addFunction } from './add-function.ts';
import type { GraphNode } from './graph.ts';
import { type FusedFunction, Trace } from './trace.ts';
import { readEager } from './traced-program.ts';

/** A function of float32 tensors. Its inputs may be stored in 16 bits, and so may its first output. */
interface FunctionSpec {
  /** The name and the inputs' shapes must determine `body`. */
  readonly name: string;
  readonly inputs: readonly Pick<GraphNode, 'shape' | 'dtype'>[];
  readonly firstOutputType: number;
  body(this: void, ...inputs: tf.Tensor[]): tf.Tensor[];
}

/**
 * Caches small functions for CPU graphs: the layers between a network's matrix products and convolutions.
 * XLA compiles each one when it first runs, so that a chain of ops takes few passes over memory. All blocks of a network
 * and all graphs of the process share a function, where XLA's own clusters would each be compiled separately.
 */
export class FusedFunctions {
  readonly #runtime: Runtime;
  readonly #tfjs: TfjsBackend;
  readonly #cache = new Map<string, FusedFunction>();

  constructor(runtime: Runtime, tfjs: TfjsBackend) {
    this.#runtime = runtime;
    this.#tfjs = tfjs;
  }

  /** Returns the function, and traces its body if it is new. */
  get(spec: FunctionSpec): FusedFunction {
    const inputs = spec.inputs.map(({ shape, dtype }) => `${shape.join('x')}t${dtype}`);
    const name = ['circlet', spec.name, ...inputs, spec.firstOutputType].join('_').replaceAll(/\W/g, '_');
    const fused = this.#cache.get(name) ?? this.#trace(name, spec);
    this.#cache.set(name, fused);
    return fused;
  }

  #trace(name: string, spec: FunctionSpec): FusedFunction {
    const { backend } = this.#tfjs;
    const trace = new Trace(
      this.#runtime.api,
      { precision: 'fp32', emulatesBf16: false, cancellable: false },
      { where: () => `in ${name}`, readEager: (id) => readEager(this.#runtime, this.#tfjs, id) },
    );
    const { graph } = trace;
    const cast = (node: GraphNode, dtype: number): GraphNode => (node.dtype === dtype ? node : graph.cast(node, dtype));
    // Despite their names, tfjs-node's `createOutputTensor` wraps any ID as a tensor, and `getInputTensorIds` unwraps.
    const symbolicTensorOf = (node: GraphNode): tf.Tensor => backend.createOutputTensor(trace.register(node));
    try {
      const inputs = spec.inputs.map(({ shape, dtype }) => graph.placeholder('x', shape, dtype));
      let outputs: GraphNode[] = [];
      this.#tfjs.tracing({ trace }, () =>
        tf.tidy(() => {
          const results = spec.body(...inputs.map((node) => symbolicTensorOf(cast(node, DT.FLOAT))));
          const resultIds = backend.getInputTensorIds(results);
          outputs = resultIds.map((id, index) => cast(trace.node(id), index === 0 ? spec.firstOutputType : DT.FLOAT));
        }),
      );
      addFunction(this.#runtime, name, { graph, inputs, outputs, effects: [] });
      return { name, outputs: outputs.map(({ shape, dtype }) => ({ shape, dtype })) };
    } finally {
      graph.delete();
    }
  }
}
