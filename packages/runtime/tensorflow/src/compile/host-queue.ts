import type { Pointer } from '../c-api/declarations.ts';
import { readHandleSync } from '../eager/eager-binding.ts';
import type { OpAttribute } from '../native-binding.ts';
import type { Runtime } from '../runtime.ts';
import { call, callAsync } from './call.ts';
import { intAttribute, stringAttribute, typeListAttribute } from './graph.ts';

/** A FIFO queue in host memory, through which a running graph and JavaScript pass lists of tensors. */
export interface HostQueue extends Disposable {
  /** The graph takes this handle as an input. */
  readonly resource: Pointer;
  /** Adds one element. The queue must have room, because this call blocks the event loop. */
  enqueue(tensors: readonly Pointer[]): void;
  /** Waits for one element on a pool thread. The caller owns the handles. */
  dequeue(cancellation: Pointer): Promise<Pointer[]>;
  /** Removes what a cancelled execution of the graph left behind. Nothing else may be using the queue. */
  drain(): void;
}

/**
 * Without an explicit device, TensorFlow puts a queue on the GPU, where every access synchronises the stream. With the
 * queue on the CPU, the graph's enqueue and dequeue ops run there too, and TensorFlow copies their tensors
 * asynchronously through pinned memory.
 */
const HOST_DEVICE = '/device:CPU:0';

/** @param capacity - The maximum number of elements, or −1 for no limit. */
export function hostQueue(runtime: Runtime, name: string, dtypes: readonly number[], capacity: number): HostQueue {
  const { api } = runtime;
  const [resource] = call(runtime, 'FIFOQueueV2', [], 1, {
    device: HOST_DEVICE,
    attributes: [
      typeListAttribute('component_types', dtypes),
      intAttribute('capacity', capacity),
      stringAttribute('container', ''),
      stringAttribute('shared_name', name),
    ],
  }) as [Pointer];
  const dequeueOptions = { attributes: queueAttributes('component_types', dtypes) };
  // Input 0 is the queue, and the inputs from 1 on form the op's list of tensors.
  const enqueueOptions = { attributes: queueAttributes('Tcomponents', dtypes), listFrom: 1 };
  return {
    resource,
    enqueue: (tensors) => void call(runtime, 'QueueEnqueueV2', [resource, ...tensors], 0, enqueueOptions),
    dequeue: (cancellation) =>
      callAsync(runtime, 'QueueDequeueV2', [resource], dtypes.length, { ...dequeueOptions, cancellation }),
    drain() {
      const [size] = call(runtime, 'QueueSizeV2', [resource], 1) as [Pointer];
      const [count = 0] = readHandleSync(runtime, size) as Int32Array;
      api.TFE_DeleteTensorHandle(size);
      for (let remaining = count; remaining > 0; remaining--) {
        const stale = call(runtime, 'QueueDequeueV2', [resource], dtypes.length, dequeueOptions);
        stale.forEach((handle) => api.TFE_DeleteTensorHandle(handle));
      }
    },
    [Symbol.dispose]() {
      call(runtime, 'DestroyResourceOp', [resource], 0);
      api.TFE_DeleteTensorHandle(resource);
    },
  };
}

/** Returns the attributes of a QueueEnqueueV2 or QueueDequeueV2 that waits without a timeout. */
export function queueAttributes(name: 'Tcomponents' | 'component_types', dtypes: readonly number[]): OpAttribute[] {
  return [typeListAttribute(name, dtypes), intAttribute('timeout_ms', -1)];
}
