import { join } from 'node:path';
import { cacheFolder, messageOf } from '@circlet/common';
import { withLimits } from '@circlet/common/system';
import type { ControlBodies } from '@circlet/protocol';
import { gpuMemoryAdvice, LESS_MEMORY, parseStoredRecipe } from '@circlet/recipe';
import { describeOutOfMemory, isUserError, OutOfMemoryError } from '../errors.ts';
import { PlanTooLargeError } from '../fit-memory.ts';
import { DefaultXlaError } from '../xla-fallback.ts';

type Failure = Omit<ControlBodies['failed'], 'step'>;

/** Describes the error that has ended a worker, for the coordinator process that supervises the workers. */
export function failureOf(thrown: unknown, memoryAdvice: string = LESS_MEMORY): Failure {
  const error = isOutOfMemory(thrown) ? new OutOfMemoryError(thrown, memoryAdvice) : thrown;
  const { code = 'CIRCLET_WORKER_BUG', message, stack } = error as Error & { code?: string };
  const isKnown = code.startsWith('CIRCLET_') && code !== 'CIRCLET_WORKER_BUG';
  return {
    code,
    message: withLimits(isKnown ? message : (stack ?? message)),
    userError: isUserError(error),
  };
}

/** Describes a GPU worker's error. If it ran out of memory, `nextMemoryPlan` is the index of the plan to try next. */
export function gpuFailureOf(
  thrown: unknown,
  { recipe, numMicroBatches, memoryPlans = [] }: ControlBodies['welcome'],
): Failure {
  if (thrown instanceof PlanTooLargeError)
    return { ...failureOf(thrown), nextMemoryPlan: thrown.nextMemoryPlan, fitsNoPlan: thrown.fitsNoPlan };
  if (thrown instanceof DefaultXlaError)
    return { ...failureOf(thrown), xlaPlatform: thrown.platform, summary: thrown.reason };
  if (!isOutOfMemory(thrown)) return failureOf(thrown);
  // A memory plan sets the number of micro-batches and activation checkpointing. The first is in use.
  const [plan = { numMicroBatches, checkpointing: false }] = memoryPlans;
  const failure = failureOf(thrown, gpuMemoryAdvice(parseStoredRecipe(recipe), plan));
  return memoryPlans.length > 1 ? { ...failure, nextMemoryPlan: 1, summary: describeOutOfMemory(thrown) } : failure;
}

/** Returns whether XLA has failed on a file of Circlet's cache of kernels. Only a new process can do without that cache. */
export function isKernelCacheFault(error: unknown): boolean {
  return messageOf(error).includes(join(cacheFolder(), 'tensorflow', 'loops-'));
}

/** Returns whether the run may go on with other settings: with less memory, with more workers, or without XLA. */
export function proposesRetry({ code, nextMemoryPlan, xlaPlatform }: Failure): boolean {
  return code === 'CIRCLET_WORKER_OUT_OF_MEMORY' || nextMemoryPlan !== undefined || xlaPlatform !== undefined;
}

/**
 * Recognizes V8's failure to allocate an array, TensorFlow's TF_RESOURCE_EXHAUSTED (8), and oneDNN's out_of_memory (1),
 * which TensorFlow reports as TF_ABORTED (10) like every oneDNN error. A convolution for whose workspace there is no
 * room fails with another status, and quotes the allocator. A copy to a full GPU finds its destination not initialized.
 */
export function isOutOfMemory(error: unknown): error is Error {
  const { code, status, message } = error as Error & { readonly code?: string; readonly status?: number };
  if (code !== 'CIRCLET_TENSORFLOW_OPERATION') return message === 'Array buffer allocation failed';
  // TensorFlow has the same status for a full disk and for other resources of the system.
  if (/No space left|quota exceeded|File too large|Too many (?:open files|links)/i.test(message)) return false;
  return (
    status === 8 ||
    (status === 10 && /\bStatus: 1,/.test(message)) ||
    /out of memory|OUT_OF_MEMORY|Dst tensor is not initialized/i.test(message)
  );
}
