import type { ControlBodies } from '@circlet/protocol';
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
  readonly send: (to: string, kind: 'heard', body: ControlBodies['heard']) => void;
  /** Is called when another coordinator has taken over. */
  readonly superseded: (error: Error) => void;
}

export function failoverWriter(dependencies: FailoverWriterDependencies): FailoverWriter {
  const { file, job, ledger, observer, workers, send, superseded } = dependencies;
  const acknowledged = new Map<string, number>();
  let isSuperseded = false;

  const write = (membership: MembershipState): boolean => {
    // Messages must be in the ledger before the state marks them as received.
    ledger.flush();
    try {
      return file.write({ job, processes: workers().started, membership, observed: observer.observed });
    } catch (error) {
      isSuperseded = true;
      superseded(error as Error);
      return false;
    }
  };
  return {
    save(state) {
      if (!isSuperseded) write(state);
      return !isSuperseded;
    },
    acknowledge(state) {
      // `heard` is the sequence number of a worker's last received message, and `isAway` means disconnected.
      const due = state.members.filter(({ id, heard, isAway }) => !isAway && heard > (acknowledged.get(id) ?? 0));
      if (isSuperseded || due.length === 0 || !write(state)) return;
      for (const { id, heard } of due) {
        acknowledged.set(id, heard);
        send(id, 'heard', { sequence: heard });
      }
    },
  };
}
