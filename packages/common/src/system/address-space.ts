// `ulimit -v` counts the addresses that a process reserves, whether it uses them or not. V8 reserves 10 GB for each
// WebAssembly memory, so that it need not check bounds, and glibc 64 MB for the heap of each thread.
import { setFlagsFromString } from 'node:v8';
import { WASM_PAGE_BYTES } from '../wasm.ts';
import { cLibrary } from './native.ts';
import { resourceLimits } from './resource-limits.ts';

/** With this option V8 checks bounds, and reserves only the size to which a memory may grow. Node reads it at its start. */
const CHECK_BOUNDS = '--disable-wasm-trap-handler';
/** One WebAssembly memory may take this share of the limit, and so may the threads' heaps together. */
const SHARE = 1 / 16;
const MAX_WASM_PAGES = 65_536;
const HEAP_BYTES = 64 * 2 ** 20;
const M_ARENA_MAX = -8;

/** Returns the bytes that `ulimit -v` allows, if it is set. */
export function addressSpaceLimit(): number | undefined {
  return resourceLimits().find(({ name }) => name === 'ulimit -v')?.value;
}

/** Returns the NODE_OPTIONS with which a child process fits into a limited address space. */
export function fittingNodeOptions(options: string | undefined): string | undefined {
  if (addressSpaceLimit() === undefined || options?.includes(CHECK_BOUNDS) === true) return options;
  return `${options ?? ''} ${CHECK_BOUNDS}`.trim();
}

/** Makes this process reserve few addresses, if they are limited. A program calls it first, because it may start again. */
export function fitAddressSpace(): void {
  const limit = addressSpaceLimit();
  if (limit === undefined) return;
  const options = fittingNodeOptions(process.env['NODE_OPTIONS']);
  if (options !== process.env['NODE_OPTIONS']) {
    process.env['NODE_OPTIONS'] = options;
    // The channel to a parent would not survive.
    if (process.send === undefined) startAgain();
  }
  // Libraries declare no maximum for their memory, and V8 would reserve 4 GB for each.
  setFlagsFromString(`--wasm-max-mem-pages=${Math.min(MAX_WASM_PAGES, Math.floor((SHARE * limit) / WASM_PAGE_BYTES))}`);
  if (process.env['MALLOC_ARENA_MAX'] !== undefined) return;
  try {
    cLibrary().func('int mallopt(int option, int value)')(M_ARENA_MAX, Math.ceil((SHARE * limit) / HEAP_BYTES));
  } catch {
    // Only glibc has these heaps.
  }
}

/** Replaces this process with a new Node under the same PID, so that a scheduler's signals reach it. */
function startAgain(): void {
  // eslint-disable-next-line no-restricted-properties -- The new process runs the same command line.
  process.execve?.(process.execPath, [process.argv0, ...process.execArgv, ...process.argv.slice(1)]);
}
