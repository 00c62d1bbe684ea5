// A process that is blocked in a read cannot say so. A decoder therefore notes each synchronous read in a file that it
// shares with its parent, which can then tell a stalled disk from an image that hangs the decoder.
import { readSync, writeSync } from 'node:fs';
import type { RunBlocking } from '../image/read-file.ts';

/** This is the file's index in the child's `stdio`, after the shared memory for pixels. */
const CHILD_DESCRIPTOR = 5;
const MAX_BYTES = 8_192;

/** Returns the child's function for running a synchronous read. */
export function notingBlockingReads(hasFile: boolean): RunBlocking {
  let isWritable = hasFile;
  let numReads = 0;
  const note = (text: string): void => {
    try {
      if (isWritable) writeSync(CHILD_DESCRIPTOR, `${text}\0`, 0);
    } catch {
      isWritable = false; // The shared memory is full.
    }
  };
  return (path, call) => {
    note(`${++numReads} ${path}`);
    try {
      return call();
    } finally {
      note('');
    }
  };
}

export interface BlockingRead {
  /** This differs from one read to the next. */
  readonly id: string;
  readonly path: string;
}

/** Returns the read in which the child is now, or null. */
export function blockingReadOf(descriptor: number): BlockingRead | null {
  const bytes = Buffer.allocUnsafe(MAX_BYTES);
  const text = bytes.toString('utf8', 0, readSync(descriptor, bytes, 0, MAX_BYTES, 0));
  const [, id, path] = /^(\d+) ([^\0]*)\0/.exec(text) ?? [];
  return id === undefined || path === undefined ? null : { id, path };
}
