/**
 * Reuses the buffers of outgoing messages. Fresh memory costs more in page faults than packing values into it does, and
 * makes V8 run a full collection every few dozen megabytes (docs/contribute/design-notes.md#shared-memory-and-frames). For each
 * power of two, the pool keeps as many buffers as were ever in use at once. A buffer that is never released is left to
 * the garbage collector.
 */
export class BufferPool {
  readonly #idle = new Map<number, ArrayBufferLike[]>();

  /** Returns a buffer that is aligned for any element type, and not zeroed. */
  acquire(bytes: number): Uint8Array {
    const size = 2 ** Math.ceil(Math.log2(Math.max(1, bytes)));
    const buffer = this.#idle.get(size)?.pop() ?? Buffer.allocUnsafeSlow(size).buffer;
    return new Uint8Array(buffer, 0, bytes);
  }

  release(buffers: readonly ArrayBufferView[]): void {
    for (const { buffer } of buffers) {
      const idle = this.#idle.get(buffer.byteLength) ?? [];
      idle.push(buffer);
      this.#idle.set(buffer.byteLength, idle);
    }
  }
}
