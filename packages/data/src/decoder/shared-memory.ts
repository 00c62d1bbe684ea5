// Pixels travel from a decoder process to its parent through a file in memory, which the child inherits. The IPC
// channel would split them into socket-sized chunks, and the parent's main thread would have to copy them.
import { readv, writeSync } from 'node:fs';
import { promisify } from 'node:util';
import { IMAGES_PER_TASK, type SharedMemoryRange, TASKS_IN_FLIGHT } from './messages.ts';

/** These are the indices in the child's `stdio` of the file for pixels, which follows the IPC channel, and of the image cache. */
export const CHILD_DESCRIPTOR = 4;
export const CACHE_DESCRIPTOR = 6;

const readvAsync = promisify(readv);

/** Copies a task's images to their places in a batch. From shared memory, a thread of libuv's pool does that. */
export async function receivePixels(
  descriptor: number | null,
  pixels: Uint8Array | SharedMemoryRange,
  targets: readonly Uint8Array[],
): Promise<void> {
  if ('offset' in pixels) {
    const { bytesRead } = await readvAsync(descriptor as number, targets, pixels.offset);
    if (bytesRead !== pixels.numBytes) throw new Error(`read ${bytesRead} of a decoder's ${pixels.numBytes} bytes`);
    return;
  }
  for (const [index, target] of targets.entries())
    target.set(pixels.subarray(index * target.length, (index + 1) * target.length));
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
      return pixels; // There is no room.
    }
  };
}
