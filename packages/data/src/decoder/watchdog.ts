import { type DiskFault, NO_ANSWER } from '../core/disk-faults.ts';
import { DiskWait, STALL_SECONDS } from '../core/retry-read.ts';
import type { DiskFaultError } from '../errors.ts';
import type { BlockingRead } from './blocking-read.ts';

const TICK_MS = 1_000;

interface WatchdogOptions {
  readonly decodeTimeoutMs: number;
  readonly blockingRead: () => BlockingRead | null;
  /** Is called when the process has been silent for `decodeTimeoutMs`, not counting the time that it spent reading. */
  readonly onHang: () => void;
  readonly onDiskFault: (error: DiskFaultError) => void;
}

/** Watches a busy decoder process, and tells a hang in decoding from a wait for the disk. */
export class Watchdog implements Disposable {
  readonly #options: WatchdogOptions;
  #timer: NodeJS.Timeout | undefined;
  #silentMs = 0;
  /** The asynchronous read of which the process says that it stalls. */
  #stalled: DiskFault | null = null;
  #blocked = { id: '', ms: 0 };
  #wait: DiskWait | undefined;

  constructor(options: WatchdogOptions) {
    this.#options = options;
  }

  /** Restarts the count after a sign of life. A process that has no task is not watched. */
  reset(isBusy: boolean): void {
    this.#silentMs = 0;
    if (!isBusy) return this[Symbol.dispose]();
    const tickMs = Math.min(TICK_MS, this.#options.decodeTimeoutMs);
    clearInterval(this.#timer);
    this.#timer = setInterval(() => this.#tick(tickMs), tickMs);
    this.#blocked = { id: '', ms: 0 };
    this.#show(this.#stalled);
  }

  onStall(fault: DiskFault | null): void {
    this.#stalled = fault;
    this.#show(fault);
  }

  #tick(tickMs: number): void {
    const read = this.#options.blockingRead();
    this.#blocked = { id: read?.id ?? '', ms: read?.id === this.#blocked.id ? this.#blocked.ms + tickMs : 0 };
    const isStalled = read !== null && this.#blocked.ms >= 1000 * STALL_SECONDS;
    this.#show(this.#stalled ?? (isStalled ? { path: read.path, reason: NO_ANSWER } : null));
    if (this.#wait?.isOver === true) return this.#options.onDiskFault(this.#wait.error());
    if (read === null && this.#wait === undefined) this.#silentMs += tickMs;
    if (this.#silentMs >= this.#options.decodeTimeoutMs) this.#options.onHang();
  }

  #show(fault: DiskFault | null): void {
    if (fault !== null) {
      this.#wait ??= new DiskWait(fault, STALL_SECONDS);
      return;
    }
    this.#wait?.[Symbol.dispose]();
    this.#wait = undefined;
  }

  /** Stops watching, but leaves a wait for the disk in place. */
  stop(): void {
    clearInterval(this.#timer);
  }

  [Symbol.dispose](): void {
    this.stop();
    this.#show(null);
  }
}
