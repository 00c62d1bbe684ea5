import type { ControlServer } from './control-server.ts';
import type { RunObserver } from './observe-run.ts';
import type { RunLedger } from './run-ledger.ts';
import type { WorkerProcesses } from '../processes/worker-processes.ts';
import type { MembershipState } from '../membership/state.ts';
import type { DurableJob } from '../failover/durable-state.ts';
import type { StateFile } from '../failover/state-file.ts';

/**
 * Keeps the coordinator's state on disk, so that another coordinator can take over at any moment. The state includes
 * the `membership` (which workers train). Each write first flushes the ledger, the log of trained samples.
 */
export interface FailoverWriter {
  /** Saves the state. Call it before telling workers of a change. Returns false if another coordinator took over. */
  save(state: MembershipState): boolean;
  /** Saves the state as `save` does. In a large run it may wait a moment, so that one write covers many changes. */
  saveSoon(state: MembershipState): boolean;
  /** Sends a message as soon as the state that was last given is on disk. */
  readonly send: ControlServer['send'];
  /** Saves the state and acknowledges the workers' messages, which they then no longer keep for resending. */
  acknowledge(state: MembershipState): void;
}

export interface FailoverWriterDependencies {
  readonly file: StateFile;
  readonly job: DurableJob;
  readonly ledger: Pick<RunLedger, 'flush'>;
  readonly observer: Pick<RunObserver, 'observed'>;
  /** Returns the worker processes of this host. */
  readonly workers: () => Pick<WorkerProcesses, 'started'>;
  readonly send: ControlServer['send'];
  /** Is called when another coordinator has taken over. */
  readonly superseded: (error: Error) => void;
}

/** A larger run batches its writes, because writing all members for each one's join would take quadratic time. */
const MAX_UNBATCHED_MEMBERS = 64;
const BATCH_MS = 250;

export function failoverWriter(dependencies: FailoverWriterDependencies): FailoverWriter {
  const { file, job, ledger, observer, workers, send, superseded } = dependencies;
  const acknowledged = new Map<string, number>();
  let isSuperseded = false;
  let written: MembershipState | null = null;
  /** The current batch: the newest unwritten state, and the messages that are queued until it is written. */
  let pending: { state: MembershipState; readonly sends: (() => void)[]; readonly timer: NodeJS.Timeout } | null = null;

  /** Writes the state and sends the queued messages, even after a disk error. Returns whether the state is on disk. */
  const tryWriteToDisk = (membership: MembershipState): boolean => {
    const sends = pending?.sends ?? [];
    clearTimeout(pending?.timer);
    pending = null;
    // Messages must be in the ledger before the state marks them as received.
    ledger.flush();
    try {
      const isWritten = file.write({ job, processes: workers().started, membership, observed: observer.observed });
      written = membership;
      sends.forEach((sendNow) => sendNow());
      return isWritten;
    } catch (error) {
      // `file.write` throws when another coordinator has taken over.
      isSuperseded = true;
      superseded(error as Error);
      return false;
    }
  };
  const saveUnlessSuperseded = (state: MembershipState): boolean => {
    if (!isSuperseded) tryWriteToDisk(state);
    return !isSuperseded;
  };
  return {
    save: saveUnlessSuperseded,
    saveSoon(state) {
      // A new phase or generation is written at once, because the ledger and the end of the run follow from it.
      const isSamePhase = state.phase === written?.phase && state.generation === written.generation;
      const canWait = isSamePhase && state.phase !== 'ended' && state.members.length > MAX_UNBATCHED_MEMBERS;
      if (isSuperseded || !canWait) return saveUnlessSuperseded(state);
      pending ??= {
        state,
        sends: [],
        timer: setTimeout(() => pending !== null && saveUnlessSuperseded(pending.state), BATCH_MS).unref(),
      };
      pending.state = state;
      return true;
    },
    send(to, kind, body) {
      if (pending === null) send(to, kind, body);
      else pending.sends.push(() => send(to, kind, body));
    },
    acknowledge(state) {
      // While a large group forms, every tick would bring new messages, and each write would delay the group.
      const isForming = state.phase === 'forming' || state.phase === 'preparing';
      if (isForming && state.members.length > MAX_UNBATCHED_MEMBERS) return;
      const due = state.members.filter(
        ({ id, heard, isDisconnected }) => !isDisconnected && heard > (acknowledged.get(id) ?? 0),
      );
      if (isSuperseded || due.length === 0 || !tryWriteToDisk(state)) return;
      for (const { id, heard } of due) {
        acknowledged.set(id, heard);
        send(id, 'heard', { sequence: heard });
      }
    },
  };
}
