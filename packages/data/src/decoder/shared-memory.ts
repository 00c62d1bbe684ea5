import { closeSync, constants, openSync, readSync, writeSync } from 'node:fs';
import { IMAGES_PER_TASK, type SharedMemoryRange, TASKS_IN_FLIGHT } from './messages.ts';

/**
 * Pixels travel from a decoder process to its parent through an unnamed file in memory, which the child inherits. The
 * IPC channel would split them into socket-sized chunks, and both processes would wait for the scheduler at each.
 */
export interface SharedMemory extends Disposable {
  /** The child inherits this descriptor through `stdio`. */
  readonly descriptor: number;
  /** The result is valid until the next call. */
  read(range: SharedMemoryRange): Uint8Array;
}

const TMPFS_FOLDER = '/dev/shm';

/** Node lacks this Linux flag. It creates a file without a name, so a killed process leaves nothing behind. */
const O_TMPFILE = 0o20_000_000 | constants.O_DIRECTORY;

/** This is the file's index in the child's `stdio`, after the IPC channel. */
export const CHILD_DESCRIPTOR = 4;

/** Creates shared memory, or returns null if the system has none. The pixels are then sent in the messages. */
export function maybeSharedMemory(): SharedMemory | null {
  let descriptor: number;
  try {
    descriptor = openSync(TMPFS_FOLDER, O_TMPFILE | constants.O_RDWR, 0o600);
  } catch {
    return null;
  }
  let buffer = new Uint8Array(0);
  return {
    descriptor,
    read({ offset, numBytes }) {
      if (buffer.length < numBytes) buffer = new Uint8Array(numBytes);
      const pixels = buffer.subarray(0, numBytes);
      readSync(descriptor, pixels, 0, numBytes, offset);
      return pixels;
    },
    [Symbol.dispose]: () => closeSync(descriptor),
  };
}

/**
 * Returns the child's function for handing over the pixels of a task. It writes them to shared memory and returns their
 * range. If that fails, it returns the pixels themselves.
 *
 * @param descriptor This is null if there is no shared memory.
 */
export function pixelSender(
  imageBytes: number,
  descriptor: number | null,
): (pixels: Uint8Array) => Uint8Array | SharedMemoryRange {
  let numSent = 0;
  return (pixels) => {
    if (descriptor === null) return pixels;
    // The parent never has more than TASKS_IN_FLIGHT unread tasks here, so a ring of that many buffers is enough.
    const offset = (numSent++ % TASKS_IN_FLIGHT) * IMAGES_PER_TASK * imageBytes;
    try {
      const numBytes = writeSync(descriptor, pixels, 0, pixels.length, offset);
      return numBytes === pixels.length ? { offset, numBytes } : pixels;
    } catch {
      return pixels; // Containers often have a small /dev/shm.
    }
  };
}
