// On a CPU, a checkpoint's copy of a shard stalls training. Page faults of new memory take several times as long as the
// copy itself, so the memory is touched ahead, between the steps, and is kept for the next checkpoint.
import { setTimeout as sleep } from 'node:timers/promises';
import { MAX_WINDOW_VALUES } from '@circlet/collective/internal';
import type { HostBuffer } from '@circlet/tensorflow';

/** One rank's rows of the head's tensors, in host memory. */
export interface Shard extends Disposable {
  readonly buffers: ReadonlyMap<string, HostBuffer>;
}

const TOUCH_PAUSE_MS = 2;

/** Memory for one copy of a shard. */
export class CopyMemory implements Disposable {
  readonly #shard: Shard;
  /** One mebibyte is touched or copied at a time. */
  readonly #chunk = new Float32Array(MAX_WINDOW_VALUES);
  #state: 'new' | 'idle' | 'lent' = 'new';
  #isDisposed = false;

  /** @param shard - It has undefined values, and this object owns it. */
  constructor(shard: Shard) {
    this.#shard = shard;
    void this.#touch();
  }

  /** Copies `source` and disposes of it. While an earlier copy is in use, `source` itself is returned. */
  copyOf(source: Shard): Shard {
    if (this.#state === 'lent') return source;
    this.#state = 'lent';
    using _source = source;
    for (const { name, buffer, begin, values } of this.#chunks()) {
      source.buffers.get(name)?.read(begin, values);
      buffer.write(begin, values);
    }
    let isReturned = false;
    const giveBack = (): void => {
      if (isReturned) return;
      isReturned = true;
      this.#state = 'idle';
      if (this.#isDisposed) this.#shard[Symbol.dispose]();
    };
    return { buffers: this.#shard.buffers, [Symbol.dispose]: giveBack };
  }

  /** A copy that is in use stays valid until it is disposed of. */
  [Symbol.dispose](): void {
    this.#isDisposed = true;
    if (this.#state !== 'lent') this.#shard[Symbol.dispose]();
  }

  async #touch(): Promise<void> {
    for (const { buffer, begin, values } of this.#chunks()) {
      await sleep(TOUCH_PAUSE_MS, undefined, { ref: false });
      if (this.#state !== 'new' || this.#isDisposed) return;
      buffer.write(begin, values);
    }
  }

  *#chunks(): Generator<{ name: string; buffer: HostBuffer; begin: number; values: Float32Array }> {
    for (const [name, buffer] of this.#shard.buffers) {
      const length = buffer.spec.shape.reduce((product, size) => product * size, 1);
      for (let begin = 0; begin < length; begin += MAX_WINDOW_VALUES)
        yield { name, buffer, begin, values: this.#chunk.subarray(0, length - begin) };
    }
  }
}
