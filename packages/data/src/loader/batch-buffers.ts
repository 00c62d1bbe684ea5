/**
 * Lends the arrays of batches. V8 starts a full garbage collection for every few large arrays that are allocated, so
 * those that come back are used again. It never holds more arrays than were once lent at the same time.
 */
export class BatchBuffers {
  readonly #free: ArrayBufferLike[] = [];
  readonly #lent = new WeakSet<Uint8Array>();

  /** The array may hold an earlier batch's pixels. */
  lend(numBytes: number): Uint8Array {
    const index = this.#free.findIndex(({ byteLength }) => byteLength === numBytes);
    // If none has the size, the oldest makes room for a new one.
    const [free] = this.#free.splice(Math.max(0, index), 1);
    const images = index < 0 ? new Uint8Array(numBytes) : new Uint8Array(free as ArrayBufferLike);
    this.#lent.add(images);
    return images;
  }

  /** An array that is not lent at present is ignored. */
  takeBack(images: Uint8Array): void {
    if (this.#lent.delete(images)) this.#free.push(images.buffer);
  }
}
