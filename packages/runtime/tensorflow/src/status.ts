import type { CApi, Pointer } from './c-api/declarations.ts';
import { nameOperation } from './c-api/recorded-calls.ts';
import { OperationError } from './errors.ts';

/**
 * Makes a call of the C API that reports errors through a TF_Status. Each call gets a new status, because asynchronous
 * calls would otherwise read each other's results.
 *
 * @param operation - The name of the operation, for the error message and the crash record.
 * @throws OperationError with TensorFlow's code and message
 */
export function checked<T>(api: CApi, operation: string, call: (status: Pointer) => T): T {
  nameOperation(operation);
  const status = api.TF_NewStatus();
  try {
    const result = call(status);
    throwIfFailed(api, operation, status);
    return result;
  } finally {
    api.TF_DeleteStatus(status);
  }
}

/** Works like {@link checked} for the `async` form of a call, which runs on a libuv pool thread and ends with `done`. */
export async function checkedAsync<T>(
  api: CApi,
  operation: string,
  call: (status: Pointer, done: (error: Error | null, result: T) => void) => void,
): Promise<T> {
  nameOperation(operation);
  const status = api.TF_NewStatus();
  try {
    const result = await new Promise<T>((resolve, reject) =>
      call(status, (error, value) => (error === null ? resolve(value) : reject(error))),
    );
    throwIfFailed(api, operation, status);
    return result;
  } finally {
    api.TF_DeleteStatus(status);
  }
}

export function throwIfFailed(api: CApi, operation: string, status: Pointer): void {
  const code = api.TF_GetCode(status);
  if (code !== 0) {
    throw new OperationError(operation, code, api.TF_Message(status));
  }
}
