import type { Codec, CodecName, Merge } from './codec.ts';
import { addressOf, arraysInUse, returnThread, takeThread } from './shared-memory/threads.ts';

/** A thread that adds and stores the frames from other hosts, so that the main thread only directs them. */
export class MergeThread implements AsyncDisposable {
  readonly #thread = takeThread();
  #returned: Promise<unknown> | undefined;

  /** Returns null if this process cannot run the thread. The main thread then does its work, with the same bits. */
  static async start(): Promise<MergeThread | null> {
    let thread: MergeThread | undefined;
    try {
      thread = new MergeThread();
      await thread.#merge('sumFloats', 'addInto', new Float32Array(1), new Uint8Array(4));
      return thread;
    } catch {
      await thread?.[Symbol.asyncDispose]();
      return null;
    }
  }

  /** Returns the codec of this name, with this thread to run its methods. */
  attach(name: CodecName, codec: Codec): Codec {
    return { ...codec, onThread: (method, values, payload) => this.#merge(name, method, values, payload) };
  }

  async #merge(name: CodecName, method: Merge, values: Float32Array, payload: Uint8Array): Promise<void> {
    const arrays = [values, payload];
    arraysInUse.add(arrays);
    try {
      await this.#thread.request({ merge: [name, method, addressOf(values), addressOf(payload), values.length] });
    } finally {
      arraysInUse.delete(arrays);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await (this.#returned ??= Promise.allSettled([returnThread(this.#thread)]));
  }
}
