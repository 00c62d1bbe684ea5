import type { ControlBodies } from '@circlet/protocol';
import { LESS_MEMORY } from '@circlet/recipe';
import { isUserError, OutOfMemoryError } from '../errors.ts';

/** What a worker tells of the error that has ended it. */
export function failureOf(thrown: unknown): Omit<ControlBodies['failed'], 'step'> {
  const error = isOutOfMemory(thrown) ? new OutOfMemoryError(thrown, LESS_MEMORY) : thrown;
  const { code = 'CIRCLET_WORKER_BUG', message, stack } = error as Error & { code?: string };
  const isKnown = code.startsWith('CIRCLET_') && code !== 'CIRCLET_WORKER_BUG';
  return { code, message: isKnown ? message : (stack ?? message), userError: isUserError(error) };
}

/**
 * As V8 refuses an array, by TensorFlow's TF_RESOURCE_EXHAUSTED (8), or by oneDNN's out_of_memory (1), of which TensorFlow makes TF_ABORTED
 * (10) as of all that oneDNN refuses.
 */
function isOutOfMemory(error: unknown): error is Error {
  const { code, status, message } = error as Error & { readonly code?: string; readonly status?: number };
  if (code !== 'CIRCLET_TENSORFLOW_OPERATION') return message === 'Array buffer allocation failed';
  return status === 8 || (status === 10 && /\bStatus: 1,/.test(message));
}
