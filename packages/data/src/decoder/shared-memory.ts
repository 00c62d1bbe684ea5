import { closeSync, constants, openSync, readSync, writeSync } from 'node:fs';
import { IMAGES_PER_TASK, type PlaceInMemory, TASKS_IN_FLIGHT } from './messages.ts';

/**
 * The way of pixels from a decoding process to its parent: a file in memory without a name, which the child inherits. Through the
 * channel of messages they go in pieces of what a socket holds, and both sides wait for the processor at each.
 */
export interface SharedMemory extends Disposable {
  /** For the child's `stdio`. */
  readonly descriptor: number;
  read(place: PlaceInMemory): Uint8Array;
}

/** Linux's file system in memory. */
const FOLDER = '/dev/shm';

/** Linux's flag for a file that never has a name, which Node lacks: whenever a process is killed, nothing is left. */
const O_TMPFILE = 0o20_000_000 | constants.O_DIRECTORY;

/** The file's position among the child's `stdio`, behind the channel. */
export const CHILD_DESCRIPTOR = 4;

/** Null where there is none: pixels then go with the messages. */
export function maybeSharedMemory(): SharedMemory | null {
  let descriptor: number;
  try {
    descriptor = openSync(FOLDER, O_TMPFILE | constants.O_RDWR, 0o600);
  } catch {
    return null;
  }
  return {
    descriptor,
    read({ offset, numBytes }) {
      const pixels = new Uint8Array(numBytes);
      readSync(descriptor, pixels, 0, numBytes, offset);
      return pixels;
    },
    [Symbol.dispose]: () => closeSync(descriptor),
  };
}

/**
 * The child's side.
 *
 * @param descriptor null: there is no memory
 * @returns puts away the pixels of one task after the other, and tells where; returns them where there is no room
 */
export function pixelSender(
  imageBytes: number,
  descriptor: number | null,
): (pixels: Uint8Array) => Uint8Array | PlaceInMemory {
  let numSent = 0;
  return (pixels) => {
    if (descriptor === null) return pixels;
    // The parent has read the pixels of a task before it sends the next but one.
    const offset = (numSent++ % TASKS_IN_FLIGHT) * IMAGES_PER_TASK * imageBytes;
    try {
      const numBytes = writeSync(descriptor, pixels, 0, pixels.length, offset);
      return numBytes === pixels.length ? { offset, numBytes } : pixels;
    } catch {
      return pixels; // containers have little of it
    }
  };
}
