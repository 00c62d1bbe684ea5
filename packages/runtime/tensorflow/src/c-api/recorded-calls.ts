import { recordCall } from '@circlet/common';
import type { CApi } from './declarations.ts';

/** These functions run kernels, copy tensors or build graphs. The others are too many and too short to record. */
const RECORDED = [
  'TFE_NewContext',
  'TFE_Execute',
  'TFE_TensorHandleResolve',
  'TFE_TensorHandleCopyToDevice',
  'TF_FinishOperation',
  'TF_GraphToFunctionWithControlOutputs',
  'TFE_ContextAddFunction',
  'TFE_ContextRemoveFunction',
  'TF_LoadSessionFromSavedModel',
  'TF_SessionRun',
] as const satisfies readonly (keyof CApi)[];

type AnyCall = ((...args: unknown[]) => unknown) & { async(...args: unknown[]): void };

let operation = '';

/** Names the op or traced function that the next calls work on. The C functions get only a pointer to it. */
export function nameOperation(name: string): void {
  operation = name;
}

/** Returns the C API with its main functions wrapped, so that a crash can be traced to the call that was running. */
export function withRecordedCalls(api: CApi): CApi {
  return { ...api, ...Object.fromEntries(RECORDED.map((name) => [name, recorded(name, api[name] as AnyCall)])) };
}

/** Wraps a C function, and its `async` form, which koffi runs on a pool thread and ends with a callback. */
function recorded(name: string, native: AnyCall): AnyCall {
  // A record reads like `TFE_Execute(MatMul)`. An operation that is named after the C function is not repeated.
  const begin = (): (() => void) => recordCall(operation === name ? name : `${name}(${operation})`);
  const call = (...args: unknown[]): unknown => {
    const end = begin();
    try {
      return native(...args);
    } finally {
      end();
    }
  };
  call.async = (...args: unknown[]): void => {
    const done = args.pop() as (error: unknown, result: unknown) => void;
    const end = begin();
    try {
      native.async(...args, (error: unknown, result: unknown) => {
        end();
        done(error, result);
      });
    } catch (error) {
      end();
      throw error;
    }
  };
  return call;
}
