import { freemem } from 'node:os';

/** Returns the memory that programs can still take. On macOS it is Infinity, because Node counts the file cache there as taken. */
export function freeMemoryBytes(): number {
  return process.platform === 'darwin' ? Infinity : freemem();
}
