import type { Frame } from './edge.ts';

/** An asynchronous queue of the messages (frames) received from another rank, with one consumer. */
export class Inbox {
  readonly #frames: Frame[] = [];
  #waiting: { resolve(frame: Frame): void; reject(error: Error): void } | undefined;
  #failure: Error | undefined;

  get length(): number {
    return this.#frames.length;
  }

  put(frame: Frame): void {
    if (this.#waiting === undefined) this.#frames.push(frame);
    else this.#waiting.resolve(frame);
    this.#waiting = undefined;
  }

  /** Returns the next frame. At most one call may be pending. */
  take(): Promise<Frame> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const frame = this.#frames.shift();
    if (frame !== undefined) return Promise.resolve(frame);
    return new Promise((resolve, reject) => {
      this.#waiting = { resolve, reject };
    });
  }

  /** Rejects the pending and all later calls. Queued frames are dropped, because their op cannot finish. */
  fail(error: Error): void {
    this.#failure ??= error;
    this.#frames.length = 0;
    this.#waiting?.reject(this.#failure);
    this.#waiting = undefined;
  }
}
