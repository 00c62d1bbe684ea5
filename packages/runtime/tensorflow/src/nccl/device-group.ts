// Connects the GPUs of a node through NCCL, for the graphs with `portsOnDevice`. A process is in one such group at a time.
import { randomBytes } from 'node:crypto';
import { extname } from 'node:path';
import type { Worker } from 'node:worker_threads';
import { startThread } from '@circlet/common/internal';
import { cLibrary } from '@circlet/common/system';
import koffi from 'koffi';
import { libraryPath } from '../cuda-libraries.ts';
import type { DeviceGroup, DeviceLayout } from '../engine.ts';
import { ABORTED, CUSTOM_CALL_TARGET, FAILURE, runsOnDevice, type ThreadData, type ThreadRequest } from './calls.ts';

/** These settings replace the user's, because the group's safety depends on them. */
const SETTINGS = {
  NCCL_COMM_BLOCKING: '0',
  // The ranks meet on the loopback, and never use a network card.
  NCCL_SOCKET_IFNAME: '=lo',
  NCCL_NET: 'Socket',
  // Ranks that share no memory exchange over sockets, which by default admit whoever knows a published constant. A listener
  // tells its number to its peer through the group, so each process may draw its own.
  NCCL_SOCKET_MAGIC: `0x${randomBytes(8).toString('hex')}`,
  // These would open a status port, and hand out GPU memory over a socket, without asking for the group's random number.
  NCCL_RAS_ENABLE: '0',
  NCCL_CUMEM_ENABLE: '0',
  NCCL_CUMEM_HOST_ENABLE: '0',
  NCCL_NVLS_ENABLE: '0',
  // All connections are made, and can fail, before the first step.
  NCCL_RUNTIME_CONNECT: '0',
};

/** An abort takes about a second. One that takes this long has hung, and has left the GPU's stream blocked. */
const ABORT_TIMEOUT_MS = 30_000;

type Place = Readonly<Record<'rank' | 'size', number>>;

/** NCCL in this process. */
export class Nccl {
  readonly #thread: Worker;
  readonly #flags = new Int32Array(new SharedArrayBuffer(8));
  readonly #replies: PromiseWithResolvers<unknown>[] = [];
  #hasTarget = false;
  #crash: Error | undefined;

  /** @param directory - The folder of TensorFlow's libraries, which must run on a GPU already. */
  constructor(directory: string) {
    Object.assign(process.env, SETTINGS);
    // With this variable, the group's number would be a constant.
    delete process.env['NCCL_COMM_ID'];
    const workerData: ThreadData = {
      libraryPath: libraryPath(directory, 'nccl/lib/libnccl.so.2', process.env),
      flags: this.#flags,
    };
    const entry = new URL(`nccl-thread${extname(import.meta.url)}`, import.meta.url);
    this.#thread = startThread(entry, { workerData }, (reply) => this.#replies.shift()?.resolve(reply));
    this.#thread.on('error', (error: Error) => {
      this.#crash = error;
      for (const { reject } of this.#replies.splice(0)) reject(error);
    });
    this.#thread.unref();
    // Node's exit first ends the thread, and then waits for the running programs, which would wait for the thread.
    process.once('exit', (code) => {
      if (runsOnDevice.size > 0) cLibrary().func('void _exit(int)')(code);
    });
  }

  /**
   * Loads NCCL, and waits for the abandoned programs of the last group, whose remaining ops must not reach the next one.
   *
   * @throws if the library cannot be loaded
   */
  async prepare(): Promise<void> {
    if (!this.#hasTarget) registerTarget((await this.#ask({ kind: 'target' })) as bigint);
    this.#hasTarget = true;
    using _deadline = runsOnDevice.values().some(({ isFirst }) => isFirst) ? null : endProcessIfStuck();
    await Promise.allSettled(runsOnDevice.keys());
  }

  /** Returns the error that has ended the last group, and forgets it. An abort is no error. */
  takeError(): string | null {
    return describeError(Atomics.exchange(this.#flags, FAILURE, 0));
  }

  /** A node's first rank calls this, and sends the result to the others. It is a secret. */
  async newId(): Promise<Uint8Array> {
    return (await this.#ask({ kind: 'newId' })) as Uint8Array;
  }

  /**
   * Forms a group, after `prepare`. Dispose of it before the next one is formed.
   *
   * @param place - The rank and the size count only this node's ranks.
   * @param signal - It aborts the group, whose running programs then end with garbage.
   * @throws if NCCL cannot connect the ranks, or the signal's reason
   */
  async join(id: Uint8Array, { rank, size }: Place, layout: DeviceLayout, signal: AbortSignal): Promise<DeviceGroup> {
    signal.throwIfAborted();
    this.#flags.fill(0);
    let leaving: Promise<void> | undefined;
    const leave = (): Promise<void> => (leaving ??= this.#leave());
    signal.addEventListener('abort', () => void leave(), { once: true });
    const group = { layout, failure: () => this.#failure(), [Symbol.asyncDispose]: leave };
    await this.#ask({ kind: 'join', id, rank, size });
    const failure = group.failure();
    if (failure === null) return group;
    await leave();
    signal.throwIfAborted();
    throw new Error(failure);
  }

  #failure(): string | null {
    const abort = Atomics.load(this.#flags, ABORTED) === 0 ? null : "NCCL's group was aborted";
    return describeError(Atomics.load(this.#flags, FAILURE)) ?? abort;
  }

  async #leave(): Promise<void> {
    Atomics.store(this.#flags, ABORTED, 1);
    using _deadline = endProcessIfStuck();
    await this.#ask({ kind: 'leave' }).catch(() => undefined);
  }

  async #ask(request: ThreadRequest): Promise<unknown> {
    if (this.#crash !== undefined) throw this.#crash;
    const reply = Promise.withResolvers<unknown>();
    this.#replies.push(reply);
    this.#thread.postMessage(request);
    this.#thread.ref();
    return await reply.promise.finally(() => this.#replies.length > 0 || this.#thread.unref());
  }
}

function describeError(code: number): string | null {
  return code === 0 ? null : `${code > 0 ? 'NCCL' : 'CUDA'} has returned the error ${Math.abs(code)}`;
}

function endProcessIfStuck(): Disposable {
  return setTimeout(() => {
    process.stderr.write(
      `The GPU has not ended an aborted step in ${ABORT_TIMEOUT_MS / 1000} s, so this worker ends.\n`,
    );
    // An exit would wait for the thread.
    process.kill(process.pid, 'SIGKILL');
  }, ABORT_TIMEOUT_MS);
}

/** Calls `xla::CustomCallTargetRegistry::Global()->Register(name, target, "CUDA")`, for which the C API has no function. */
function registerTarget(target: bigint): void {
  const loaded = koffi.load(null);
  // This is the layout of libstdc++'s `std::string`.
  const string = koffi.pointer(koffi.struct({ text: 'str', length: 'size_t', capacity: 'size_t', unused: 'size_t' }));
  const stringOf = (text: string): object => ({ text, length: text.length, capacity: text.length, unused: 0 });
  const registry = loaded.func('_ZN3xla24CustomCallTargetRegistry6GlobalEv', 'void *', []);
  const register = loaded.func(
    '_ZN3xla24CustomCallTargetRegistry8RegisterERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEEPvS8_',
    'void',
    ['void *', string, 'void *', string],
  );
  register(registry(), stringOf(CUSTOM_CALL_TARGET), target, stringOf('CUDA'));
}
