import koffi from 'koffi';

/**
 * Returns the memory of a message from another rank to ZeroMQ at once, and leaves the payload empty. Otherwise it would
 * wait for the garbage collector: V8 runs a full collection every few dozen megabytes, and until then each frame takes
 * fresh pages from the system (docs/contribute/design-notes.md#shared-memory-and-frames).
 */
export function freePayload(payload: Uint8Array): void {
  (payload.buffer as ArrayBuffer).transfer(0);
}

/** The length of a socket's send queue. With frames of 2 MiB, it keeps the link busy and holds little memory. */
export const SEND_QUEUE_FRAMES = 8;

/**
 * Returns a function that gives out the memory for one connection's outgoing frames in turn. Fresh memory for each frame would
 * make V8 run a full collection every few dozen megabytes. ZeroMQ sends from this memory and does not say when it has finished, but
 * it holds no more than its queue and the frame that it is writing. One more buffer than that is therefore always free.
 */
export function sendBuffers(): (bytes: number) => Buffer {
  const buffers: Buffer[] = [];
  let count = 0;
  return (bytes) => {
    const index = count++ % (SEND_QUEUE_FRAMES + 2);
    let buffer = buffers[index];
    // Rounding up spares most later allocations, and pages that are never written take no memory.
    if (buffer === undefined || buffer.length < bytes)
      buffer = buffers[index] = Buffer.allocUnsafeSlow(2 ** Math.ceil(Math.log2(bytes)));
    return buffer.subarray(0, bytes);
  };
}

const M_TRIM_THRESHOLD = -1;
const M_MMAP_THRESHOLD = -3;

/**
 * Makes glibc keep the memory of freed frames for the next ones. By default it returns a block of 2 MiB to the system
 * at once, and the next frame's page faults cost more than copying it (docs/contribute/design-notes.md#shared-memory-and-frames).
 * The thresholds are those that glibc itself sets after it has freed a block of 32 MiB.
 */
export function keepFreedMemory(): void {
  try {
    const mallopt = koffi.load(null).func('int mallopt(int param, int value)');
    mallopt(M_MMAP_THRESHOLD, 32 * 1_048_576);
    mallopt(M_TRIM_THRESHOLD, 64 * 1_048_576);
  } catch {
    // With another C library, or in a process that may not load native code, frames are only slower.
  }
}
