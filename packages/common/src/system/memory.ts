import { freemem } from 'node:os';
import { cLibrary } from './native.ts';

/** Returns the memory that programs can still take. On macOS it is Infinity, because Node counts the file cache there as taken. */
export function freeMemoryBytes(): number {
  return process.platform === 'darwin' ? Infinity : freemem();
}

/** Gives the system back the pages that native libraries have freed. glibc otherwise keeps those inside its heaps. */
export function releaseFreedMemory(): void {
  try {
    cLibrary().func('int malloc_trim(size_t pad)')(0);
  } catch {
    // Only glibc has this function.
  }
}
