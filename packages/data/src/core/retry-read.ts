import { setTimeout as sleep } from 'node:timers/promises';
import { duration, NOTE_PREFIX, readable } from '@circlet/common';
import { backOffMs } from '@circlet/common/internal/waiting';
import { DataOptionsError, DiskFaultError } from '../errors.ts';
import { type DiskFault, diskFaultOf, NO_ANSWER, pathExists } from './disk-faults.ts';

const RETRY_VARIABLE = 'CIRCLET_DISK_RETRY_SECONDS';
/** This outlasts a file server's restart. */
const DEFAULT_RETRY_SECONDS = 600;
const [FIRST_DELAY_MS, LONGEST_DELAY_MS] = [10, 1_000];
/** A read that takes this long is shown as a wait for the disk. */
export const STALL_SECONDS = 5;
const NOTE_INTERVAL_MS = 60_000;
const MAX_RECOVERIES = 3;

/** Tells whether the user has turned off the wait, and also the limit of a command that has no flag for it. */
export function skipsAll(): boolean {
  return process.env[RETRY_VARIABLE] === 'skip';
}

/** Returns how long a read may fail or stall. @throws DataOptionsError */
export function retrySeconds(byDefault: number = DEFAULT_RETRY_SECONDS): number {
  if (skipsAll()) return 0;
  const text = process.env[RETRY_VARIABLE] ?? '';
  const seconds = text === '' ? byDefault : Number(text);
  if (seconds >= 0 && Number.isFinite(seconds)) return seconds;
  throw new DataOptionsError([`${RETRY_VARIABLE} must be a number of at least 0, got '${text}'`]);
}

export function retryDelayMs(numRetries: number): number {
  return backOffMs(numRetries, FIRST_DELAY_MS, LONGEST_DELAY_MS);
}

/** Decides how a process shows that it waits for a disk, and whether it goes on waiting. */
export interface DiskWatcher {
  /** Receives the fault when the process begins to wait, and null when no read waits any more. */
  readonly onWait?: (fault: DiskFault | null) => void;
  /** Receives a sentence for the user. A wait of the same length is announced at most once a minute. */
  readonly warn: (text: string) => void;
  /** While this returns true, as after a request to stop, a read that would wait fails instead. */
  readonly isStopped?: () => boolean;
  /** Turns the time limit off, because another process keeps it. */
  readonly waitsForever?: boolean;
}

const PRINTER: DiskWatcher = { warn: (text) => void process.stderr.write(`${NOTE_PREFIX}${text}\n`) };
let watcher = PRINTER;
let warned = { atMs: -Infinity, limit: '' };
const waits = new Set<DiskWait>();

/** Replaces the default watcher, which prints to stderr, until the result is disposed of. */
export function watchDisk(own: Partial<DiskWatcher>): Disposable {
  [watcher, warned] = [
    { ...PRINTER, ...own },
    { atMs: -Infinity, limit: '' },
  ];
  return { [Symbol.dispose]: () => void (watcher = PRINTER) };
}

export function diskWatcher(): DiskWatcher {
  return watcher;
}

/** Returns the fault for which this process waits, as an error, or null. */
export function currentDiskFault(): DiskFaultError | null {
  const [oldest] = waits;
  return oldest?.error() ?? null;
}

/** One reader's wait for a disk, which lasts until it is disposed of. */
export class DiskWait implements Disposable {
  fault: DiskFault;
  readonly #limitSeconds = watcher.waitsForever === true ? Infinity : retrySeconds();
  readonly #beginMs: number;

  /** @param patience - The reader skips its image after this many seconds, if it can read most others. */
  constructor(fault: DiskFault, secondsSoFar = 0, patience: number = Infinity) {
    this.fault = fault;
    this.#beginMs = performance.now() - 1000 * secondsSoFar;
    waits.add(this);
    // A reader that joins a wait announces nothing, because the command ends with the first one's time.
    if (waits.size > 1) return;
    watcher.onWait?.(fault);
    const full = duration(this.#limitSeconds);
    const limit = patience < this.#limitSeconds ? `${duration(patience)}, or ${full} if many images fail` : full;
    if (this.isOver || (limit === warned.limit && performance.now() - warned.atMs < NOTE_INTERVAL_MS)) return;
    warned = { atMs: performance.now(), limit };
    watcher.warn(`Cannot read "${readable(fault.path, 500)}" (${fault.reason}). Waiting for the disk, up to ${limit}.`);
  }

  get isOver(): boolean {
    return this.#seconds >= this.#limitSeconds || watcher.isStopped?.() === true;
  }

  error(cause?: unknown): DiskFaultError {
    return new DiskFaultError(this.fault.path, this.fault.reason, this.#seconds, { cause });
  }

  get #seconds(): number {
    return (performance.now() - this.#beginMs) / 1000;
  }

  [Symbol.dispose](): void {
    if (waits.delete(this) && waits.size === 0) watcher.onWait?.(null);
  }
}

type Read<T> = () => T | Promise<T>;
type FaultOf = (error: unknown, path: string) => DiskFault | null;

/** One call of `retryRead` or `retryScan`. Its wait begins at the first fault. */
class Attempts implements Disposable {
  readonly path: string;
  wait: DiskWait | undefined;
  seconds = 0;
  isEnded = false;
  #numRetries = 0;

  constructor(path: string) {
    this.path = path;
  }

  /** Returns how long to wait before the next attempt, or throws if there is none. */
  delayAfter(error: unknown, fault: DiskFault | null): number {
    if (fault === null || this.isEnded) throw error;
    // A read inside this one has waited already.
    if (fault instanceof DiskFaultError) throw fault;
    this.wait ??= new DiskWait(fault, this.seconds);
    this.wait.fault = fault;
    if (this.wait.isOver) throw this.wait.error(error);
    return retryDelayMs(this.#numRetries++);
  }

  async run<T>(read: Read<T>, faultOf: FaultOf): Promise<T> {
    for (;;) {
      try {
        return await read();
      } catch (error) {
        await sleep(this.delayAfter(error, faultOf(error, this.path)));
      }
    }
  }

  [Symbol.dispose](): void {
    this.isEnded = true;
    this.wait?.[Symbol.dispose]();
  }
}

/** These are the running reads, each with the function that fails it. One timer watches them all. */
const running = new Map<Attempts, (error: Error) => void>();
let timer: NodeJS.Timeout | undefined;

/** Counting ticks, and not the clock's time, keeps a suspended process from blaming the disk. */
function tick(): void {
  for (const [attempts, fail] of running) {
    if (++attempts.seconds < STALL_SECONDS) continue;
    attempts.wait ??= new DiskWait({ path: attempts.path, reason: NO_ANSWER }, attempts.seconds);
    if (attempts.wait.isOver) fail(attempts.wait.error());
  }
  if (running.size > 0) return;
  clearInterval(timer);
  timer = undefined;
}

/**
 * Runs a short read, and repeats it while the disk fails. A read that stalls counts as failing.
 *
 * @param faultOf - Tells the disk's faults from other errors, which pass at once.
 * @throws DiskFaultError after {@link retrySeconds}
 */
export async function retryRead<T>(path: string, read: Read<T>, faultOf: FaultOf = diskFaultOf): Promise<T> {
  const attempts = new Attempts(path);
  timer ??= setInterval(tick, 1_000).unref();
  try {
    return await new Promise<T>((resolve, reject) => {
      running.set(attempts, reject);
      attempts.run(read, faultOf).then(resolve, reject);
    });
  } finally {
    running.delete(attempts);
    attempts[Symbol.dispose]();
  }
}

/** Works like {@link retryRead} for a task of many reads, which may take any time, and starts over after a fault. */
export async function retryScan<T>(path: string, scan: Read<T>): Promise<T> {
  retrySeconds(); // This rejects a faulty setting before the first fault.
  using attempts = new Attempts(path);
  let numRecoveries = 0;
  // An attempt that runs for a while shows that the disk is back. The limit ends a scan that always fails late.
  const onRecovery = (): void => {
    if (attempts.wait === undefined || ++numRecoveries > MAX_RECOVERIES) return;
    attempts.wait[Symbol.dispose]();
    attempts.wait = undefined;
  };
  return await attempts.run(async () => {
    const recovery = setTimeout(onRecovery, 1000 * STALL_SECONDS).unref();
    try {
      return await scan();
    } finally {
      clearTimeout(recovery);
    }
  }, diskFaultOf);
}

/** Works like `existsSync`, but waits for a failing disk instead of calling the path missing. @throws DiskFaultError */
export function dataExists(path: string): boolean {
  return retryReadSync(path, () => pathExists(path));
}

/** Works like {@link retryRead} for a caller that cannot await. It blocks the thread meanwhile. */
export function retryReadSync<T>(path: string, read: () => T): T {
  using attempts = new Attempts(path);
  for (;;) {
    try {
      return read();
    } catch (error) {
      const delayMs = attempts.delayAfter(error, diskFaultOf(error, path));
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, delayMs);
    }
  }
}
