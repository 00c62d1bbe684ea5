import type { Pointer } from '../c-api/declarations.ts';
import { nameOperation } from '../c-api/recorded-calls.ts';
import { setEagerAttribute } from '../eager/op-attributes.ts';
import type { OpAttribute } from '../native-binding.ts';
import type { Runtime } from '../runtime.ts';
import { checked, throwIfFailed } from '../status.ts';

export interface CallOptions {
  /** The device that runs the op. By default TensorFlow takes the GPU if the op has a kernel for it. */
  readonly device?: string;
  readonly attributes?: readonly OpAttribute[];
  /** The serialized ConfigProto for a function call. */
  readonly configProto?: Uint8Array;
  /** A TensorFlow cancellation manager, through which the caller can abort the running op. */
  readonly cancellation?: Pointer;
  /** The position from which the inputs form one list argument, as they do for QueueEnqueueV2. */
  readonly listFrom?: number;
}

/** Runs an op or a function of the eager context on a libuv pool thread. The caller owns the returned handles. */
export async function callAsync(
  runtime: Runtime,
  name: string,
  inputs: readonly Pointer[],
  numOutputs: number,
  options: CallOptions = {},
): Promise<Pointer[]> {
  const { api } = runtime;
  const op = createOp(runtime, name, inputs, options);
  const status = api.TF_NewStatus();
  try {
    // koffi writes the results into these arrays, and needs one slot even if there is no result.
    const results: (Pointer | null)[] = new Array<Pointer | null>(Math.max(numOutputs, 1)).fill(null);
    const count: [number] = [numOutputs];
    // This names the op in the report of a native crash.
    nameOperation(name);
    await new Promise<void>((resolve, reject) => {
      api.TFE_Execute.async(op, results, count, status, (error) => (error === null ? resolve() : reject(error)));
    });
    throwIfFailed(api, name, status);
    return results.slice(0, count[0]) as Pointer[];
  } finally {
    api.TFE_DeleteOp(op);
    api.TF_DeleteStatus(status);
  }
}

/** Like `callAsync`, but blocks the event loop. `checked` lends a status, which is tested before results are read. */
export function call(
  runtime: Runtime,
  name: string,
  inputs: readonly Pointer[],
  numOutputs: number,
  options: CallOptions = {},
): Pointer[] {
  const { api } = runtime;
  const op = createOp(runtime, name, inputs, options);
  try {
    return checked(api, name, (status) => {
      const results: (Pointer | null)[] = new Array<Pointer | null>(Math.max(numOutputs, 1)).fill(null);
      const count: [number] = [numOutputs];
      api.TFE_Execute(op, results, count, status);
      throwIfFailed(api, name, status);
      return results.slice(0, count[0]) as Pointer[];
    });
  } finally {
    api.TFE_DeleteOp(op);
  }
}

/** Creates an eager TensorFlow op with its device, attributes and inputs. The caller executes and deletes it. */
function createOp(runtime: Runtime, name: string, inputs: readonly Pointer[], options: CallOptions): Pointer {
  const { api, context } = runtime;
  // `checked` tests the status only at the end. Each C call overwrites it, so `throwIfFailed` tests it in between.
  const op = checked(api, name, (status) => api.TFE_NewOp(context, name, status));
  try {
    checked(api, name, (status) => {
      if (options.device !== undefined) {
        api.TFE_OpSetDevice(op, options.device, status);
        throwIfFailed(api, name, status);
      }
      for (const attribute of options.attributes ?? []) {
        setEagerAttribute(api, op, attribute);
      }
      if (options.configProto !== undefined) {
        api.TFE_OpSetAttrString(op, 'config_proto', options.configProto, options.configProto.length);
      }
      if (options.cancellation !== undefined) {
        api.TFE_OpSetCancellationManager(op, options.cancellation, status);
        throwIfFailed(api, name, status);
      }
      const singleInputs = inputs.slice(0, options.listFrom ?? inputs.length);
      for (const input of singleInputs) {
        api.TFE_OpAddInput(op, input, status);
        throwIfFailed(api, name, status);
      }
      if (options.listFrom !== undefined) {
        const listInputs = inputs.slice(options.listFrom);
        api.TFE_OpAddInputList(op, listInputs, listInputs.length, status);
      }
    });
    return op;
  } catch (error) {
    api.TFE_DeleteOp(op);
    throw error;
  }
}
