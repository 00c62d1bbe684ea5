import type { Pointer } from '../c-api/declarations.ts';
import { DT } from '../dtypes.ts';
import { listLength, type TensorBinding, type TensorMetadata, type TensorValues } from '../native-binding.ts';
import type { Runtime } from '../runtime.ts';
import { checked, checkedAsync, throwIfFailed } from '../status.ts';
import { HandleTable } from './handle-table.ts';
import { newHostTensor, readHostTensor } from './host-tensor.ts';
import { setEagerAttribute } from './op-attributes.ts';

/** Runs tfjs's ops one by one in TensorFlow's eager context, and maps tensor ids to native handles. */
export interface EagerBinding extends TensorBinding {
  readonly numTensors: number;
  /** Like `tensorDataSync`, but waits for the device on a pool thread instead of the event loop. */
  tensorData(id: number): Promise<TensorValues>;
  /** Returns the native handle of an id. The binding still owns it. */
  handle(id: number): Pointer;
  /** Takes ownership of a handle, and gives it an id. */
  adopt(handle: Pointer): TensorMetadata;
  describe(id: number): TensorMetadata;
}

export function createEagerBinding(runtime: Runtime): EagerBinding {
  const { api, context } = runtime;
  const handles = new HandleTable();

  const adopt = (handle: Pointer): TensorMetadata => ({
    id: handles.add(handle),
    shape: handleShape(runtime, handle),
    dtype: api.TFE_TensorHandleDataType(handle),
  });

  return {
    get numTensors() {
      return handles.size;
    },

    createTensor: (shape, dtype, values) => handles.add(newHandle(runtime, shape, dtype, values)),

    deleteTensor: (id) => api.TFE_DeleteTensorHandle(handles.take(id)),

    tensorDataSync: (id) => readHandleSync(runtime, handles.get(id)),

    async tensorData(id) {
      // The tensor may be disposed while the read waits, so the read uses a second handle.
      const handle = checked(api, 'read', (status) => api.TFE_TensorHandleCopySharingTensor(handles.get(id), status));
      try {
        return await readHandle(runtime, handle);
      } finally {
        api.TFE_DeleteTensorHandle(handle);
      }
    },

    executeOp(name, attributes, inputIds, numOutputs) {
      const op = checked(api, name, (status) => api.TFE_NewOp(context, name, status));
      try {
        return checked(api, name, (status) => {
          // Inputs are added first, so that their types override the attributes, which tfjs-node gets wrong for Mean.
          const inputs = inputIds.map((id) => handles.get(id));
          addInputs(runtime, op, name, inputs, status);
          for (const attribute of attributes) setEagerAttribute(api, op, attribute);
          const results: (Pointer | null)[] = new Array<Pointer | null>(numOutputs).fill(null);
          const count: [number] = [numOutputs];
          api.TFE_Execute(op, results, count, status);
          throwIfFailed(api, name, status);
          return results.slice(0, count[0]).map((handle) => adopt(handle as Pointer));
        });
      } finally {
        api.TFE_DeleteOp(op);
      }
    },

    handle: (id) => handles.get(id),
    adopt,
    describe: (id) => ({
      id,
      shape: handleShape(runtime, handles.get(id)),
      dtype: api.TFE_TensorHandleDataType(handles.get(id)),
    }),
  };
}

/** Copies values into a new tensor handle, which the caller deletes. */
export function newHandle(runtime: Runtime, shape: readonly number[], dtype: number, values: TensorValues): Pointer {
  const { api } = runtime;
  const tensor = newHostTensor(api, shape, dtype, values);
  try {
    return checked(api, 'upload', (status) => api.TFE_NewTensorHandle(tensor, status));
  } finally {
    api.TF_DeleteTensor(tensor);
  }
}

/** Copies a handle's values to the host, and blocks the event loop until the device has them. */
export function readHandleSync({ api }: Runtime, handle: Pointer): ReturnType<typeof readHostTensor> {
  const tensor = checked(api, 'read', (status) => api.TFE_TensorHandleResolve(handle, status));
  try {
    return readHostTensor(api, tensor);
  } finally {
    api.TF_DeleteTensor(tensor);
  }
}

/** Copies a handle's values to the host, and waits for the device on a libuv pool thread. */
export async function readHandle({ api }: Runtime, handle: Pointer): Promise<ReturnType<typeof readHostTensor>> {
  const tensor = await checkedAsync<Pointer>(api, 'read', (status, done) =>
    api.TFE_TensorHandleResolve.async(handle, status, done),
  );
  try {
    return readHostTensor(api, tensor);
  } finally {
    api.TF_DeleteTensor(tensor);
  }
}

function handleShape({ api }: Runtime, handle: Pointer): number[] {
  if (api.TFE_TensorHandleDataType(handle) === DT.RESOURCE) {
    return [];
  }
  return checked(api, 'shape', (status) =>
    Array.from({ length: api.TFE_TensorHandleNumDims(handle, status) }, (_, index) =>
      Number(api.TFE_TensorHandleDim(handle, index, status)),
    ),
  );
}

function addInputs({ api }: Runtime, op: Pointer, name: string, inputs: readonly Pointer[], status: Pointer): void {
  // An op such as Concat takes its first `numListed` inputs as one list. Null means that it takes no list.
  const numListed = listLength(name, inputs.length);
  if (numListed !== null) {
    // TFE_OpAddInput can fill a list only if the count attribute N is set, whereas TFE_OpAddInputList infers it.
    const list = inputs.slice(0, numListed);
    api.TFE_OpAddInputList(op, list, list.length, status);
    throwIfFailed(api, name, status);
  }
  for (const input of inputs.slice(numListed ?? 0)) {
    api.TFE_OpAddInput(op, input, status);
    throwIfFailed(api, name, status);
  }
}
