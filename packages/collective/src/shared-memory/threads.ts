import { extname } from 'node:path';
import type { Worker } from 'node:worker_threads';
import { startThread } from '@circlet/common/internal';
import koffi from 'koffi';
import type { ChannelReply, ChannelRequest } from './channel-thread.ts';

/** Threads of closed groups wait here for the next group, because starting one takes tens of milliseconds. */
const idleThreads: ChannelThread[] = [];

export function takeThread(): ChannelThread {
  return idleThreads.pop() ?? new ChannelThread();
}

/** Waits until a thread has finished its requests and released its mappings, and keeps it for the next group. */
export async function returnThread(thread: ChannelThread): Promise<void> {
  await thread.request({ close: true });
  idleThreads.push(thread);
}

/** The threads hold only addresses, so this set keeps the arrays that they work on from being garbage-collected. */
export const arraysInUse: Set<object> = new Set();

/** V8 keeps small typed arrays on its heap, where they move. Reading `buffer` gives them a fixed address. */
export function addressOf({ buffer, byteOffset }: ArrayBufferView): bigint {
  return koffi.address(new Uint8Array(buffer)) + BigInt(byteOffset);
}

/** A worker thread that runs channel-thread.ts. It keeps the process alive only while a request is unanswered. */
export class ChannelThread {
  readonly #worker: Worker;
  readonly #pending: ((reply: ChannelReply) => void)[] = [];
  #exitError: Error | undefined;

  constructor() {
    const entry = new URL(`channel-thread${extname(import.meta.url)}`, import.meta.url);
    this.#worker = startThread(entry, {}, (reply: ChannelReply) => this.#pending.shift()?.(reply));
    let cause: unknown;
    this.#worker.on('error', (error) => (cause = error));
    this.#worker.on('exit', () => {
      const error = new Error('a thread of the all-reduce has exited', { cause });
      this.#exitError = error;
      for (const settle of this.#pending.splice(0)) settle(error);
    });
  }

  async request(request: ChannelRequest): Promise<number> {
    if (this.#exitError !== undefined) throw this.#exitError;
    this.#worker.ref();
    this.#worker.postMessage(request);
    const reply = await new Promise<ChannelReply>((resolve) => this.#pending.push(resolve));
    if (this.#pending.length === 0) this.#worker.unref();
    if (typeof reply !== 'number') throw reply;
    return reply;
  }
}
