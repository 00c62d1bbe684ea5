import { PluginFailedError } from '@circlet/plugins';
import { type Item } from '../contract.ts';
import { retrySeconds } from '../core/retry-read.ts';
import {
  DecoderCrashedError,
  DecoderStartError,
  DiskFaultError,
  HeicDecoderMissingError,
  LoaderClosedError,
} from '../errors.ts';
import { type DecoderEvents, type DecoderProcess, startDecoder } from './decoder-process.ts';
import { type FailedJob, type DecodeJob, type DecoderSettings, IMAGES_PER_TASK, TASKS_IN_FLIGHT } from './messages.ts';
import { Watchdog } from './watchdog.ts';

/** A job is an image to decode. `slot` is its index in the batch. */
export interface PoolJob extends DecodeJob {
  /** The item's id is read only to name an image that crashed its decoder. */
  readonly item: Item;
  readonly slot: number;
}

export interface FailedImage extends Pick<FailedJob, 'reason' | 'fault'> {
  readonly slot: number;
}

/**
 * A pool runs decoder processes, like `DataLoader` workers, and restarts those that crash or hang. It cuts a batch into
 * tasks of up to 32 images, each of which is one message to one process. The results do not depend on the number of
 * processes. A process that waits for a disk is left to wait, and if that lasts too long, the pool fails for good.
 */
export interface DecoderPool extends AsyncDisposable {
  /** Decodes each job into its slot of `pixels`, and returns the images that have failed. */
  decode(jobs: readonly PoolJob[], pixels: Uint8Array): Promise<FailedImage[]>;
  readonly processIds: readonly number[];
}

export interface PoolOptions extends DecoderSettings {
  readonly processes: number;
  readonly decodeTimeoutMs: number;
  /** This is the program that the decoder processes run. Tests replace it. */
  readonly entry?: URL;
}

/** A process that dies during start-up is restarted, until this many starts in a row have failed. */
const MAX_FAILED_STARTS = 3;

interface Batch {
  readonly pixels: Uint8Array;
  readonly broken: FailedImage[];
  numLeft: number;
  readonly resolve: (broken: FailedImage[]) => void;
  readonly reject: (error: Error) => void;
}

interface Task {
  readonly id: number;
  readonly batch: Batch;
  readonly jobs: readonly PoolJob[];
  /** After a crash each image is retried once, alone, so that a second crash can be blamed on it. */
  readonly isRetry: boolean;
}

interface Decoder {
  process: DecoderProcess;
  /** Tasks with a smaller ID were made before this process started. */
  readonly firstTaskId: number;
  isReady: boolean;
  readonly inFlight: Map<number, Task>;
  readonly watchdog: Watchdog;
  timedOut: boolean;
}

/** @throws DecoderStartError */
export function decoderPool(options: PoolOptions): DecoderPool {
  return new Pool(options);
}

class Pool implements DecoderPool {
  readonly #options: PoolOptions;
  readonly #imageBytes: number;
  readonly #queue: Task[] = [];
  readonly #decoders: Decoder[] = [];
  #nextTaskId = 0;
  /** This counts consecutive failures, over all decoders. */
  #failedStarts = 0;
  #failure: Error | null = null;

  constructor(options: PoolOptions) {
    retrySeconds(); // This rejects a faulty setting before a timer needs it.
    this.#options = options;
    this.#imageBytes = options.shape.height * options.shape.width * options.shape.channels;
    for (let i = 0; i < options.processes; i++) this.#decoders.push(this.#startDecoder());
  }

  get processIds(): readonly number[] {
    return this.#decoders.map((decoder) => decoder.process.pid);
  }

  decode(jobs: readonly PoolJob[], pixels: Uint8Array): Promise<FailedImage[]> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    if (jobs.length === 0) return Promise.resolve([]);
    return new Promise((resolve, reject) => {
      const batch: Batch = { pixels, broken: [], numLeft: jobs.length, resolve, reject };
      for (let from = 0; from < jobs.length; from += IMAGES_PER_TASK) {
        this.#queue.push(this.#newTask(batch, jobs.slice(from, from + IMAGES_PER_TASK), { isRetry: false }));
      }
      this.#dispatch();
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#fail(new LoaderClosedError());
    for (const decoder of this.#decoders) decoder.watchdog[Symbol.dispose]();
    // A process that waits for a dead disk may outlast SIGKILL.
    if (this.#failure instanceof DiskFaultError) return;
    for (const decoder of this.#decoders) decoder.process.keepAlive(true); // The event loop must stay alive until they have exited.
    await Promise.all(this.#decoders.map((decoder) => decoder.process.exited));
  }

  #newTask(batch: Batch, jobs: readonly PoolJob[], { isRetry }: Pick<Task, 'isRetry'>): Task {
    return { id: this.#nextTaskId++, batch, jobs, isRetry };
  }

  #startDecoder(): Decoder {
    const events: DecoderEvents = {
      ready: () => this.#onReady(decoder),
      progress: () => this.#resetWatchdog(decoder),
      disk: (fault) => {
        if (this.#failure === null) watchdog.onStall(fault);
      },
      targetsOf: (task) => this.#targetsOf(decoder.inFlight.get(task) as Task),
      decoded: (task, broken) => this.#onDecoded(decoder, task, broken),
      exit: (exitReason) => this.#onExit(decoder, exitReason),
    };
    const process = startDecoder(this.#options, events, this.#options.entry);
    const watchdog = new Watchdog({
      decodeTimeoutMs: this.#options.decodeTimeoutMs,
      blockingRead: () => process.blockingRead(),
      onHang() {
        decoder.timedOut = true;
        process.kill(); // The exit handler retries its tasks.
      },
      onDiskFault: (error) => this.#fail(error),
    });
    const firstTaskId = this.#nextTaskId;
    const decoder: Decoder = { process, firstTaskId, isReady: false, inFlight: new Map(), watchdog, timedOut: false };
    return decoder;
  }

  #dispatch(): void {
    // After a failure, `keepAlive(false)` below could let Node exit while disposal still waits for the processes.
    if (this.#failure !== null) return;
    for (const decoder of this.#decoders) {
      while (decoder.isReady && this.#queue.length > 0 && canAccept(decoder, this.#queue[0] as Task)) {
        const task = this.#queue.shift() as Task;
        decoder.inFlight.set(task.id, task);
        const jobs = task.jobs.map(({ location, itemIndex, position }) => ({ location, itemIndex, position }));
        decoder.process.send({ kind: 'decode', task: task.id, jobs });
        this.#resetWatchdog(decoder);
      }
    }
    // A process keeps the event loop alive while it has tasks, or while it starts and tasks are queued.
    for (const decoder of this.#decoders) {
      decoder.process.keepAlive(decoder.inFlight.size > 0 || (!decoder.isReady && this.#queue.length > 0));
    }
  }

  #onReady(decoder: Decoder): void {
    decoder.isReady = true;
    this.#failedStarts = 0;
    this.#dispatch();
  }

  #targetsOf({ batch, jobs }: Task): Uint8Array[] {
    return jobs.map(({ slot }) => batch.pixels.subarray(slot * this.#imageBytes, (slot + 1) * this.#imageBytes));
  }

  #onDecoded(decoder: Decoder, taskId: number, broken: readonly FailedJob[]): void {
    const task = decoder.inFlight.get(taskId);
    decoder.inFlight.delete(taskId);
    this.#resetWatchdog(decoder);
    if (task !== undefined) this.#finish(task, broken);
    this.#dispatch();
  }

  #finish({ batch, jobs }: Task, broken: readonly FailedJob[]): void {
    const fault = broken.find(({ isPluginFault }) => isPluginFault);
    if (fault !== undefined) return batch.reject(new PluginFailedError(fault.reason));
    if (broken.some(({ isDecoderMissing }) => isDecoderMissing)) return batch.reject(new HeicDecoderMissingError());
    for (const failed of broken) batch.broken.push({ ...failed, slot: (jobs[failed.jobIndex] as PoolJob).slot });
    batch.numLeft -= jobs.length;
    // Sorting makes the result independent of which process answered first.
    if (batch.numLeft === 0) batch.resolve(batch.broken.sort((a, b) => a.slot - b.slot));
  }

  #onExit(decoder: Decoder, exitReason: string): void {
    if (this.#failure !== null) return;
    decoder.watchdog[Symbol.dispose]();
    if (!decoder.isReady && ++this.#failedStarts >= MAX_FAILED_STARTS) {
      return this.#fail(new DecoderStartError(`it ${exitReason}`));
    }
    const reason = decoder.timedOut ? `did not answer for ${this.#options.decodeTimeoutMs} ms` : exitReason;
    const retries: Task[] = [];
    for (const task of decoder.inFlight.values()) {
      if (task.isRetry) {
        task.batch.reject(new DecoderCrashedError((task.jobs[0] as PoolJob).item.id, reason));
        this.#dropQueuedTasks(task.batch);
      } else {
        retries.push(...task.jobs.map((job) => this.#newTask(task.batch, [job], { isRetry: true })));
      }
    }
    this.#queue.unshift(...retries);
    try {
      this.#decoders[this.#decoders.indexOf(decoder)] = this.#startDecoder();
    } catch (error) {
      return this.#fail(error as Error);
    }
    this.#dispatch();
  }

  /** Restarts the watchdog. While tasks are in flight, each answer is due within `decodeTimeoutMs` of the previous one. */
  #resetWatchdog(decoder: Decoder): void {
    if (this.#failure === null) decoder.watchdog.reset(/* isBusy */ decoder.inFlight.size > 0);
  }

  #dropQueuedTasks(batch: Batch): void {
    const kept = this.#queue.filter((task) => task.batch !== batch);
    this.#queue.splice(0, this.#queue.length, ...kept);
  }

  #fail(error: Error): void {
    if (this.#failure !== null) return;
    this.#failure = error;
    const waiting = [...this.#queue.splice(0), ...this.#decoders.flatMap((decoder) => [...decoder.inFlight.values()])];
    for (const { batch } of waiting) batch.reject(error);
    for (const decoder of this.#decoders) {
      decoder.watchdog.stop();
      decoder.process.kill();
      if (error instanceof DiskFaultError) decoder.process.keepAlive(false);
    }
  }
}

/** Returns whether a decoder can take another task. A retried image must run alone. */
function canAccept(decoder: Decoder, task: Task): boolean {
  // A process that is older than the crash may have died with it, and the image would get the blame.
  if (task.isRetry && task.id >= decoder.firstTaskId) return false;
  if (decoder.inFlight.size === 0) return true;
  const isAlone = task.isRetry || [...decoder.inFlight.values()].some((other) => other.isRetry);
  return !isAlone && decoder.inFlight.size < TASKS_IN_FLIGHT;
}
