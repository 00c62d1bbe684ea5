import type { Clock } from './clock.ts';

/** A simulated process. Its actions are deferred while it is suspended, and dropped once it has exited. */
export interface SimulatedProcess {
  readonly pid: number;
  readonly place: string;
  readonly nowMs: number;
  readonly isAlive: boolean;
  readonly isStopped: boolean;
  /** The virtual time at which it was last started or resumed. */
  readonly sinceMs: number;
  /** All its computations take this many times as long. */
  slowness: number;
  /** Runs an action now, or when the process resumes. */
  act(what: () => void): void;
  /** Schedules an action, and returns a function that cancels it. */
  after(delayMs: number, what: () => void): () => void;
  /** Sleeps in virtual time, and rejects if the signal is aborted. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void>;
  stop(): void;
  go(): void;
  /** Ends the process. `how` completes a sentence such as "rank 1 …". */
  end(how: string, bySignal: boolean): void;
  /** Adds a listener for each suspension, resumption and exit. */
  onChange(listener: (change: 'stopped' | 'continued' | 'ended') => void): void;
  readonly ending: { readonly how: string; readonly bySignal: boolean } | null;
}

export function simulatedProcess(clock: Clock, pid: number, place: string): SimulatedProcess {
  const listeners: ((change: 'stopped' | 'continued' | 'ended') => void)[] = [];
  let waiting: (() => void)[] = [];
  let isStopped = false;
  let ending: SimulatedProcess['ending'] = null;
  let sinceMs = clock.nowMs;
  const changed = (change: 'stopped' | 'continued' | 'ended'): void =>
    [...listeners].forEach((listener) => listener(change));
  const process: SimulatedProcess = {
    pid,
    place,
    slowness: 1,
    get nowMs() {
      return clock.nowMs;
    },
    get isAlive() {
      return ending === null;
    },
    get isStopped() {
      return isStopped;
    },
    get sinceMs() {
      return sinceMs;
    },
    get ending() {
      return ending;
    },
    act(what) {
      if (ending !== null) return;
      if (isStopped) waiting.push(what);
      else what();
    },
    after(delayMs, what) {
      // An action that a suspension has deferred can still be cancelled.
      let isCancelled = false;
      const cancel = clock.after(delayMs, () => process.act(() => isCancelled || what()));
      return () => {
        isCancelled = true;
        cancel();
      };
    },
    sleep(delayMs, signal) {
      if (signal?.aborted === true) return Promise.reject(signal.reason as Error);
      return new Promise((resolve, reject) => {
        const abort = (): void => reject(signal?.reason as Error);
        signal?.addEventListener('abort', abort, { once: true });
        process.after(delayMs * process.slowness, () => {
          signal?.removeEventListener('abort', abort);
          resolve();
        });
      });
    },
    stop() {
      if (ending !== null || isStopped) return;
      isStopped = true;
      changed('stopped');
    },
    go() {
      if (ending !== null || !isStopped) return;
      isStopped = false;
      sinceMs = clock.nowMs;
      changed('continued');
      const done = waiting;
      waiting = [];
      // The deferred actions run in order through `act`, because one of them may suspend or end the process.
      done.forEach((what) => process.act(what));
    },
    end(how, bySignal) {
      if (ending !== null) return;
      ending = { how, bySignal };
      waiting = [];
      changed('ended');
    },
    onChange: (listener) => void listeners.push(listener),
  };
  return process;
}
