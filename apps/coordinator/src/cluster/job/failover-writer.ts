import { backgroundWriter } from '@circlet/common/internal';
import type { ControlServer } from './control-server.ts';
import type { RunObserver } from './observe-run.ts';
import type { WorkerProcesses } from '../processes/worker-processes.ts';
import type { MembershipState } from '../membership/state.ts';
import type { DurableJob, DurableState } from '../failover/durable-state.ts';
import type { StateFile } from '../failover/state-file.ts';

/**
 * Keeps the coordinator's state on disk, so that another coordinator can take over at any moment. The state includes
 * the `membership` (which workers train). Each write first flushes the ledger, the log of trained samples.
 */
export interface FailoverWriter {
  /** Starts to save the state. In a large run it may wait a moment. Returns false if another coordinator took over. */
  save(state: MembershipState): boolean;
  /** Sends a message as soon as the state that was just given to `save` is on disk. */
  readonly send: ControlServer['send'];
  /** Returns for how long the oldest of these messages has been waiting, or 0. */
  heldMs(): number;
  /** Saves the state and acknowledges the workers' messages, which they then no longer keep for resending. */
  acknowledge(state: MembershipState): void;
}

export interface FailoverWriterDependencies {
  readonly file: StateFile;
  readonly job: DurableJob;
  /** Waits until the ledger and the other logs of the workers' messages are written. */
  readonly flushLogs: () => Promise<unknown>;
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
  const { file, job, flushLogs, observer, workers, send, superseded } = dependencies;
  const acknowledged = new Map<string, number>();
  let isSuperseded = false;
  let isAcknowledgeDue = false;
  let latest: Pick<DurableState, 'membership' | 'observed'> | undefined;
  let batchTimer: NodeJS.Timeout | undefined;
  const held: { readonly sinceMs: number; readonly send: () => void }[] = [];
  const unacknowledged = ({ members }: MembershipState): MembershipState['members'] =>
    members.filter(({ id, heard, isDisconnected }) => !isDisconnected && heard > (acknowledged.get(id) ?? 0));

  /** Writes the latest state, and sends the messages that follow from it, even after a disk error. */
  const write = backgroundWriter(file.path, async () => {
    clearTimeout(batchTimer);
    batchTimer = undefined;
    const [state, numHeld, acknowledges] = [latest, held.length, isAcknowledgeDue];
    isAcknowledgeDue = false;
    if (isSuperseded || state === undefined) return;
    try {
      // Messages must be in the logs before the state marks them as received.
      await flushLogs();
      const isWritten = await file.write({ job, processes: workers().started, ...state });
      held.splice(0, numHeld).forEach((message) => message.send());
      for (const { id, heard } of isWritten && acknowledges ? unacknowledged(state.membership) : []) {
        acknowledged.set(id, heard);
        send(id, 'heard', { sequence: heard });
      }
    } catch (error) {
      // `file.write` throws when another coordinator has taken over.
      isSuperseded = true;
      superseded(error as Error);
    }
  });
  const save = (membership: MembershipState): boolean => {
    // A new phase or generation is written at once, because the ledger and the end of the run follow from it.
    const { phase, generation, members } = membership;
    const isSamePhase = phase === latest?.membership.phase && generation === latest.membership.generation;
    // The observer goes on counting while the state waits to be written.
    latest = { membership, observed: structuredClone(observer.observed) };
    if (!isSamePhase || phase === 'ended' || members.length <= MAX_UNBATCHED_MEMBERS) void write();
    else batchTimer ??= setTimeout(() => void write(), BATCH_MS).unref();
    return !isSuperseded;
  };
  return {
    save,
    send: (to, kind, body) => void held.push({ sinceMs: performance.now(), send: () => send(to, kind, body) }),
    heldMs: () => (held[0] === undefined ? 0 : performance.now() - held[0].sinceMs),
    acknowledge(state) {
      // While a large group forms, every tick would bring new messages, and each write would delay the group.
      const isForming = state.phase === 'forming' || state.phase === 'preparing';
      if ((isForming && state.members.length > MAX_UNBATCHED_MEMBERS) || unacknowledged(state).length === 0) return;
      isAcknowledgeDue = true;
      save(state);
    },
  };
}
