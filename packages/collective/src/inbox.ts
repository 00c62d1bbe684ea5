import type { Frame } from './edge.ts';

interface Taker {
  resolve(frame: Frame): void;
  reject(error: Error): void;
}

/** An asynchronous queue of the messages (frames) received from another rank. */
export class Inbox {
  readonly #frames: Frame[] = [];
  /** The pending calls of `take`, by their argument. */
  readonly #takers = new Map<number | undefined, Taker>();
  #failure: Error | undefined;

  get length(): number {
    return this.#frames.length;
  }

  put(frame: Frame): void {
    const sequence = this.#takers.has(undefined) ? undefined : frame.header.sequence;
    const taker = this.#takers.get(sequence);
    this.#takers.delete(sequence);
    if (taker === undefined) this.#frames.push(frame);
    else taker.resolve(frame);
  }

  /** Returns the next frame, or the next one of the op with this number. Each op may have one call pending. */
  take(sequence?: number): Promise<Frame> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const index = this.#frames.findIndex(({ header }) => sequence === undefined || header.sequence === sequence);
    if (index >= 0) return Promise.resolve(this.#frames.splice(index, 1)[0] as Frame);
    return new Promise((resolve, reject) => this.#takers.set(sequence, { resolve, reject }));
  }

  /** Rejects the pending and all later calls. Queued frames are dropped, because their op cannot finish. */
  fail(error: Error): void {
    const failure = (this.#failure ??= error);
    this.#frames.length = 0;
    this.#takers.forEach((taker) => taker.reject(failure));
    this.#takers.clear();
  }
}
