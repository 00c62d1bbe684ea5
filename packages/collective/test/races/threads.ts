import { wasm } from '@circlet/common/wasm';
import { codecsOf } from '../../src/codec.ts';
import * as reducers from '../../src/reducer.ts';
import type { ChannelRequest } from '../../src/shared-memory/channel-thread.ts';
import { Channel, type ChannelJob, type ChannelOptions } from '../../src/shared-memory/channel.ts';
import { loadLibC } from '../../src/shared-memory/libc.ts';
import * as threads from '../../src/shared-memory/threads.ts';
import { TensorList } from '../../src/tensor-list.ts';
import { bytesIn, isSpoiled, spoil, watchForChange } from './memory.ts';
import { overriding } from './overriding.ts';
import type { Schedule, Step } from './schedule.ts';

const codecs = codecsOf(reducers.scalarReducer);

/** Puts the merge threads and the threads of the shared memory under a schedule. */
export function scheduledThreads(schedule: Schedule) {
  const { addressOf } = threads;
  const arrayAt = new Map<bigint, ArrayBufferView>();
  const state = { numTaken: 0, numMerges: 0, numJobs: 0, failsNext: false };

  /** A thread has only addresses, so something else must keep their arrays from the garbage collector. */
  function checkHeld(arrays: readonly ArrayBufferView[]): void {
    const held = [...threads.arraysInUse].flatMap((entry) =>
      entry instanceof TensorList ? entry.tensors.map(({ values }) => values) : (entry as ArrayBufferView[]),
    );
    const isHeld = (array: ArrayBufferView) => held.some(({ buffer }) => buffer === array.buffer);
    schedule.check(arrays.every(isHeld), 'a thread uses an array that may be collected');
  }

  /** The values are NaN while the thread has them, so that nobody can use them early. */
  function mergeSteps([name, method, valuesAt, payloadAt]: Extract<ChannelRequest, { merge: unknown }>['merge']) {
    const [values, payload] = [arrayAt.get(valuesAt) as Float32Array, arrayAt.get(payloadAt) as Uint8Array];
    const [before, hasPayloadChanged] = [Buffer.from(bytesIn(values)), watchForChange(payload)];
    spoil(values);
    state.numMerges++;
    const run = () => {
      checkHeld([values, payload]);
      schedule.check(isSpoiled(values), 'values were overwritten during their merge');
      schedule.check(!hasPayloadChanged(), 'a payload was overwritten or freed during its merge');
      bytesIn(values).set(before);
      codecs[name][method](values, payload);
    };
    return [{ run }];
  }

  function takeThread() {
    const actor = schedule.actor();
    let options: ChannelOptions | undefined;
    let channel: RecordedChannel | undefined;
    function stepsOf(request: ChannelRequest): Step[] {
      if ('merge' in request) return mergeSteps(request.merge);
      if ('close' in request) return [{ run: () => channel?.[Symbol.dispose]() }];
      if ('open' in request) {
        options = request.open;
        return [];
      }
      state.numJobs++;
      const arrays = request.run.tensors.map(({ address }) => arrayAt.get(address)!);
      channel ??= new RecordedChannel(options!);
      return [...channel.stepsOf(request.run), { run: () => checkHeld(arrays) }];
    }
    state.numTaken++;
    return {
      request: (request: ChannelRequest) =>
        new Promise<number>((resolve, reject) => {
          let failure: Error | undefined;
          for (const { run, isReady = () => true } of stepsOf(request)) {
            const attempt = () => {
              try {
                if (state.failsNext && !('close' in request)) {
                  state.failsNext = false;
                  throw new Error('a thread has exited');
                }
                if (failure === undefined) run();
              } catch (error) {
                failure = error as Error;
              }
            };
            actor({ run: attempt, isReady: () => failure !== undefined || isReady() });
          }
          actor({ run: () => (failure === undefined ? resolve(0) : reject(failure)) });
        }),
    };
  }

  const overrides = overriding(threads, {
    takeThread,
    async returnThread(thread: threads.ChannelThread) {
      await thread.request({ close: true });
      state.numTaken--;
    },
    addressOf(array: ArrayBufferView) {
      arrayAt.set(addressOf(array), array);
      return addressOf(array);
    },
  });
  return Object.assign(state, overrides);
}

/** Channels reuse their WebAssembly instances here, because the large memory of each new one starts a garbage collection. */
const idleInstances = new Map<string, { exports: unknown }[]>();

/**
 * A channel blocks its thread, so a schedule cannot interrupt it. But what it does never depends on the values. So it runs
 * a job with its copies, sums, arrivals and waits only recorded, and the schedule then performs them in real shared memory.
 */
class RecordedChannel implements Disposable {
  readonly #channel: Channel;
  readonly #cancelled: Int32Array;
  /** The number of arrivals that the channel has waited for, by the index of each peer's counter. */
  readonly #awaited = new Map<number, number>();
  readonly #steps: Step[] = [];
  #returnInstance = (): unknown => undefined;

  constructor(options: ChannelOptions) {
    const { Instance } = wasm!;
    const kind = `${options.rank} of ${options.endpoints.length}`;
    const idle = idleInstances.get(kind) ?? idleInstances.set(kind, []).get(kind)!;
    using _kernels = overriding(wasm!, {
      Instance: new Proxy(Instance, {
        construct: (_class, [module]: [object]) => {
          const instance = idle.pop() ?? new Instance(module);
          this.#returnInstance = () => idle.push(instance);
          const { mem, ...kernels } = instance.exports as Record<string, () => void>;
          const recorded = Object.entries(kernels).map(([name, kernel]) => [name, this.#recorded(kernel)] as const);
          return { exports: { mem, ...Object.fromEntries(recorded) } };
        },
      }),
    });
    this.#channel = new Channel({ ...options, spins: false });
    this.#cancelled = options.cancelled;
  }

  stepsOf(job: ChannelJob): Step[] {
    const libc = loadLibC()!;
    let lastRead: readonly [words: Int32Array, index: number];
    using _scale = overriding(reducers, { scale: this.#recorded(reducers.scale) });
    using _atomics = overriding(Atomics, {
      store: this.#recorded(Atomics.store),
      load: (words: Int32Array, index: number) => {
        if (words === this.#cancelled) return 0;
        lastRead = [words, index];
        return this.#awaited.get(index) ?? 0;
      },
    });
    using _libc = overriding(libc, {
      memcpy: this.#recorded(libc.memcpy),
      // The channel sleeps because the counter that it has read last is too low.
      semWait: () => {
        const [words, index] = lastRead;
        const count = (this.#awaited.get(index) ?? 0) + 1;
        this.#awaited.set(index, count);
        this.#steps.push({
          isReady: () => words[index]! >= count || this.#cancelled[0] === 1,
          run() {
            if (words[index]! < count) throw new Error('the collective op was cancelled');
          },
        });
      },
    });
    this.#channel.run(job);
    return this.#steps.splice(0);
  }

  #recorded<Args extends unknown[]>(effect: (...args: Args) => unknown): (...args: Args) => void {
    return (...args) => void this.#steps.push({ run: () => void effect(...args) });
  }

  [Symbol.dispose](): void {
    this.#channel[Symbol.dispose]();
    this.#returnInstance();
  }
}
