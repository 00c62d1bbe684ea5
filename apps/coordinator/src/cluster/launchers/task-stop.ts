import { addAbortListener } from 'node:events';
import { EXIT, IGNORES_HANGUP } from '@circlet/common';
import type { Caller } from '../../caller.ts';
import { onStopRequests, type StopHandlers } from '../processes/stop-requests.ts';

/** Collects requests to stop a job, from signals to this task or other tasks. */
export interface TaskStop extends Disposable {
  /** Aborted, with the reason, by the first request. */
  readonly signal: AbortSignal;
  /** Whether a person has asked for the stop. Any other stop is a preemption. */
  isAsked: boolean;
  request(reason: string): void;
  /** Ends the task now, as a second Ctrl-C does. */
  force(): void;
  /** Forwards requests to this task's coordinator, even one made earlier. Returns a function that unsubscribes. */
  subscribe(handlers: StopHandlers): () => void;
}

/** Listens for stop signals, and for the abort signal of `caller`, a program that uses Circlet as a library. */
export function watchForStop(caller?: Caller, ignoresHangup: boolean = IGNORES_HANGUP): TaskStop {
  const controller = new AbortController();
  let subscriber: StopHandlers | null = null;
  const request = (reason: string): void => {
    if (controller.signal.aborted) return;
    controller.abort(reason);
    subscriber?.first(reason);
  };
  const force = (): void => (subscriber === null ? process.exit(EXIT.INTERRUPTED) : subscriber.second());
  const stopListening =
    caller?.handlesSignals === false
      ? null
      : onStopRequests({ first: request, second: force }, { isScheduled: true, ignoresHangup });
  const aborting = caller === undefined ? null : addAbortListener(caller.signal, () => request('aborted'));
  return {
    signal: controller.signal,
    isAsked: false,
    request,
    force,
    subscribe(handlers) {
      subscriber = handlers;
      // The coordinator is still being set up in this turn of the event loop.
      if (controller.signal.aborted) setImmediate(() => subscriber?.first(String(controller.signal.reason)));
      return () => (subscriber = null);
    },
    [Symbol.dispose]() {
      stopListening?.();
      aborting?.[Symbol.dispose]();
    },
  };
}
