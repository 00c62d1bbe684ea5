import type * as tf from '@tensorflow/tfjs-core';
import type { PortGraph } from '../compile/port-graph.ts';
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
}

/** What the backend knows of a tensor. Values that no op has used yet are still JavaScript's (`values`, id −1). */
interface TensorEntry {
  id: number;
  shape: number[];
  dtype: number;
  values: tf.BackendValues | null;
}

/** What is traced now; without ports, collectives are those of a group of one. */
export interface ActiveProgram {
  readonly trace: Trace;
  readonly ports?: PortGraph;
}

/** The tfjs backend `tensorflow`, and the switch by which the tracer takes its place for a while. */
export interface TfjsBackend {
  readonly backend: KernelBackend;
  readonly eager: EagerBinding;
  /**
   * Runs `body` with every op going to the program's trace instead of the eager context. A tensor's id says on which side
   * it lives, so an eager tensor may be captured, read or disposed meanwhile, and a traced one disposed afterwards.
   */
  tracing<T>(program: ActiveProgram, body: () => T): T;
  activeProgram(): ActiveProgram | undefined;
}
