import type { FusedLayer } from '@circlet/ops';
import type * as tf from '@tensorflow/tfjs-core';
import type { CollectiveGraph } from '../compile/collective-graph.ts';
import type { Trace } from '../compile/trace.ts';
import type { EagerBinding } from '../eager/eager-binding.ts';
import type { OpAttribute, TensorMetadata } from '../native-binding.ts';

export const BACKEND_NAME = 'tensorflow';

/** The parts of tfjs-node's NodeJSKernelBackend that our kernels and the tracer call. */
export interface KernelBackend extends tf.KernelBackend {
  readonly tensorMap: { get(dataId: object): TensorEntry };
  createOutputTensor(metadata: TensorMetadata): tf.Tensor;
  getInputTensorIds(tensors: readonly tf.TensorInfo[]): number[];
  executeSingleOutput(name: string, attributes: readonly OpAttribute[], inputs: readonly tf.TensorInfo[]): tf.Tensor;
  executeMultipleOutputs(
    name: string,
    attributes: readonly OpAttribute[],
    inputs: readonly tf.TensorInfo[],
    numOutputs: number,
  ): tf.Tensor[];
  /** Circlet adds this method, which runs a layer as one kernel, or returns null. */
  compileLayer(layer: FusedLayer): tf.Tensor[] | null;
}

/** The backend's record of a tensor. Until an op uses it, its values stay in `values` and its id is −1. */
interface TensorEntry {
  id: number;
  shape: number[];
  dtype: number;
  values: tf.BackendValues | null;
}

/**
 * The graph that is being traced, as by `torch.fx`: `trace` records each op instead of running it. `collectives` adds
 * all-reduces and all-gathers to the graph. Without it, those ops return their inputs.
 */
export interface ActiveProgram {
  readonly trace: Trace;
  readonly collectives?: CollectiveGraph;
}

/** The tfjs backend `tensorflow`. It runs ops at once, except during `tracing`, when it records them in a graph. */
export interface TfjsBackend {
  readonly backend: KernelBackend;
  readonly eager: EagerBinding;
  /**
   * Runs `body` with every op recorded in the program's trace. An id shows whether a tensor is eager or symbolic, so
   * eager tensors may be captured, read or disposed meanwhile, and symbolic ones disposed afterwards.
   */
  tracing<T>(program: ActiveProgram, body: () => T): T;
  activeProgram(): ActiveProgram | undefined;
}
