import koffi from 'koffi';

/** A thread on Linux has this much stack, so cuDNN and XLA may count on it. Only the pages that they touch use memory. */
const STACK_BYTES = 8 * 2 ** 20;
/** koffi keeps this many stacks mapped, its maximum. Beyond them it maps a new stack for each asynchronous call. */
const RESIDENT_STACKS = 32;

/**
 * Enlarges the stacks on which koffi runs native calls, from 128 KiB for asynchronous calls and 2 MiB for the others.
 * koffi refuses once any package has loaded a library, so a worker calls this before anything else.
 */
export function enlargeNativeStacks(): void {
  try {
    koffi.config({
      sync_stack_size: STACK_BYTES,
      async_stack_size: STACK_BYTES,
      resident_async_pools: RESIDENT_STACKS,
    });
  } catch {
    // A library is loaded already, so the sizes that were set before it stay.
  }
}
