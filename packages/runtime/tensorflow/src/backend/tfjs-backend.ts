import type { FusedLayer } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { FusedFunctions } from '../compile/fused-functions.ts';
import { isTracedId } from '../compile/trace.ts';
import { createEagerBinding } from '../eager/eager-binding.ts';
import { createSavedModels } from '../eager/saved-models.ts';
import { addFusedLayer } from '../kernels/fused-layers.ts';
import { FusibleBatchNorm } from '../kernels/fusible-batch-norm.ts';
import { registerKernels } from '../kernels/register.ts';
import { BINDING_CONSTANTS, type OpAttribute, type TensorValues } from '../native-binding.ts';
import { gpusOf, type Runtime } from '../runtime.ts';
import { type ActiveProgram, BACKEND_NAME, type KernelBackend, type TfjsBackend } from './backend-contract.ts';
import { loadTfjsNode } from './tfjs-node.ts';

let registered: { runtime: Runtime; backend: TfjsBackend } | undefined;

/**
 * Registers the tfjs backend `tensorflow`: tfjs-node-gpu's kernels on our binding of the C API, in place of its native
 * add-on. Ops run when they are called, and `data()` waits for them without blocking the event loop.
 */
export function registerTfjsBackend(runtime: Runtime): TfjsBackend {
  if (registered?.runtime === runtime) {
    return registered.backend;
  }
  const NodeJSKernelBackend = loadTfjsNode();
  const eager = createEagerBinding(runtime);
  const savedModels = createSavedModels(runtime, eager);
  // While a function is traced, as by `torch.fx`, this holds the graph that records its ops. Otherwise ops run eagerly.
  let activeProgram: ActiveProgram | undefined;
  const bindingOf = (id: number) => (activeProgram !== undefined && isTracedId(id) ? activeProgram.trace : eager);
  const binding = {
    ...BINDING_CONSTANTS,
    TF_Version: runtime.version,
    // This stays eager while tracing. tfjs uploads a tensor at its first use and then drops its values, and a tensor
    // from before the trace must stay usable after it. The trace captures eager tensors as constants.
    createTensor: (shape: number[], dtype: number, values: TensorValues) => eager.createTensor(shape, dtype, values),
    deleteTensor(id: number) {
      activeProgram?.trace.deleteTensor(id);
      if (!isTracedId(id)) {
        eager.deleteTensor(id);
      }
    },
    tensorDataSync: (id: number) => bindingOf(id).tensorDataSync(id),
    executeOp: (name: string, attributes: OpAttribute[], inputIds: number[], numOutputs: number) =>
      (activeProgram?.trace ?? eager).executeOp(name, attributes, inputIds, numOutputs),
    isUsingGpuDevice: () => gpusOf(runtime).length > 0,
    getNumOfTensors: () => eager.numTensors,
    loadSavedModel: savedModels.load,
    runSavedModel: savedModels.run,
    deleteSavedModel: savedModels.delete,
    getNumOfSavedModels: () => savedModels.size,
  };

  // The methods use `tfjs` and `fusedFunctions`, which are defined below because they need this class's instance.
  class TensorFlowBackend extends NodeJSKernelBackend {
    /** Reads without blocking, whereas tfjs-node's `read` calls `readSync`. */
    override async read(dataId: object): Promise<tf.BackendValues> {
      const { id, values } = this.tensorMap.get(dataId);
      if (values !== null) {
        return values;
      }
      if (bindingOf(id) === eager) {
        return (await eager.tensorData(id)) as tf.BackendValues;
      }
      try {
        return bindingOf(id).tensorDataSync(id) as tf.BackendValues;
      } catch {
        // A symbolic tensor has no values. This promise never settles, because a rejection would go unhandled. The
        // tracer throws the error instead, once the traced function has returned.
        return new Promise(() => undefined);
      }
    }

    /** `fp32()` of @circlet/ops calls this. Eager ops always compute in float32. */
    fp32Scope<T>(body: () => T): T {
      return activeProgram === undefined ? body() : activeProgram.trace.fp32Scope(body);
    }

    /** `worldSize()` of @circlet/ops calls this. Eager ops have one rank. */
    worldSize(): number {
      return activeProgram?.collectives?.worldSize ?? 1;
    }

    /** `fusedPreluGradient()` of @circlet/ops calls this. */
    fusePreluGradient(dy: tf.Tensor, x: tf.Tensor, alpha: tf.Tensor): [tf.Tensor, tf.Tensor] | null {
      if (activeProgram === undefined) return null;
      return new FusibleBatchNorm(activeProgram.trace, tfjs.backend).preluGradient(dy, x, alpha);
    }

    /** `fusedLayer()` of @circlet/ops calls this to make a layer one fused op. Null leaves it to ordinary ops. */
    override compileLayer(layer: FusedLayer): tf.Tensor[] | null {
      return addFusedLayer(runtime, tfjs, fusedFunctions, layer);
    }

    /** `recomputed()` of @circlet/ops checkpoints activations with this, and calls `begin` in the backward pass. */
    recomputedScope<X extends tf.Tensor>(body: () => X): { result: X; begin(gradient: tf.Tensor): void } {
      // Eager ops always keep their activations.
      if (activeProgram === undefined) return { result: body(), begin: () => undefined };
      const { trace } = activeProgram;
      const nodeOf = (tensor: tf.Tensor) => trace.node(tfjs.backend.getInputTensorIds([tensor])[0] as number);
      const { value, section } = trace.recomputation.scope(body, nodeOf);
      return { result: value, begin: (gradient) => section.begin(nodeOf(gradient)) };
    }
  }

  // tfjs may call the factory again, and must then get the same instance, because tensors belong to one.
  const instance = new TensorFlowBackend(binding, '@tensorflow/tfjs-node-gpu');
  const priority = 3; // This is tfjs-node's priority, which is above those of the cpu and wasm backends.
  tf.registerBackend(BACKEND_NAME, () => instance, priority);
  const tfjs: TfjsBackend = {
    backend: tf.findBackend(BACKEND_NAME) as KernelBackend,
    eager,
    tracing(program, body) {
      const previous = activeProgram;
      activeProgram = program;
      try {
        return body();
      } finally {
        activeProgram = previous;
      }
    },
    activeProgram: () => activeProgram,
  };
  const fusedFunctions = new FusedFunctions(runtime, tfjs);
  registerKernels(runtime, tfjs);
  registered = { runtime, backend: tfjs };
  return tfjs;
}
