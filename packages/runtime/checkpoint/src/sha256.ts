// Hashing takes most of the CPU time of a save or a restore. So a large file is hashed on a thread of its own, while
// the main thread fetches, reads or writes the next blocks.
import { createHash } from 'node:crypto';
import { extname } from 'node:path';
import { addressSpaceLimit, startThread } from '@circlet/common/internal';

/** Bytes whose buffer nothing else uses. */
export type Block = Uint8Array<ArrayBuffer>;

/** A running SHA-256, which hashes blocks in the order of the calls. */
export interface Sha256 extends Disposable {
  /** Takes a block's whole buffer away from the caller, and returns the block once it is hashed. */
  update(block: Block): Promise<Block>;
  digest(): Promise<string>;
}

/** Hashing fewer bytes takes less time than starting a thread. */
const MIN_THREAD_BYTES = 32 * 2 ** 20;

/** @param numBytes - About how many bytes will be hashed. */
export async function startSha256(numBytes: number): Promise<Sha256> {
  // A thread reserves 600 MB of addresses, and V8 aborts the process if it lacks them. Deno passes blocks on slowly.
  if (numBytes < MIN_THREAD_BYTES || addressSpaceLimit() !== undefined || 'deno' in process.versions)
    return onThisThread();
  // A process at its limit of threads or memory must still save its checkpoint.
  return await onNewThread().catch(onThisThread);
}

function onThisThread(): Sha256 {
  const hash = createHash('sha256');
  return {
    update(block) {
      hash.update(block);
      return Promise.resolve(block);
    },
    digest: () => Promise.resolve(hash.digest('hex')),
    [Symbol.dispose]: () => undefined,
  };
}

async function onNewThread(): Promise<Sha256> {
  const entry = new URL(`sha256-thread${extname(import.meta.url)}`, import.meta.url);
  const waiting: ((reply: unknown) => void)[] = [];
  const thread = startThread(entry, {}, (reply) => waiting.shift()?.(reply));
  let failure: Promise<never> | undefined;
  thread.on('error', (cause) => {
    failure = Promise.reject(new Error('the thread that computes a checksum has failed', { cause }));
    failure.catch(() => undefined);
    for (const resolve of waiting.splice(0)) resolve(failure);
  });
  const nextReply = (): Promise<unknown> => failure ?? new Promise((resolve) => waiting.push(resolve));
  await nextReply();
  return {
    update(block) {
      thread.postMessage(block, [block.buffer]);
      return nextReply() as Promise<Block>;
    },
    digest() {
      thread.postMessage(null);
      return nextReply() as Promise<string>;
    },
    [Symbol.dispose]: () => void thread.terminate(),
  };
}
