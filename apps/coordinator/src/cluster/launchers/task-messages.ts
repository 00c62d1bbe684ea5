import type { ControlBodies } from '@circlet/protocol';
import type { WorkerProcessesOptions } from '../processes/worker-processes.ts';
import type { Offer } from '../job/offer.ts';

/**
 * The messages between the tasks of a multi-node job, which are the processes that a launcher such as Slurm started.
 * The leader is the task that coordinates training. A slot is a worker's index, which it keeps across restarts.
 */
export type TaskMessage =
  // A follower sends its GPUs and cores, stop requests, and its workers' output lines, crashes and exits.
  | { readonly kind: 'offer'; readonly offer: Offer }
  | { readonly kind: 'stop'; readonly reason: string; readonly isAsked?: boolean }
  // On `--hosts`, a task whose host is preempted asks to leave. The leader answers `left` once its workers have.
  | { readonly kind: 'leave'; readonly rank: number; readonly reason: string }
  | { readonly kind: 'left' }
  | { readonly kind: 'line'; readonly slot: number; readonly text: string }
  | { readonly kind: 'crashed'; readonly crash: ControlBodies['crashed'] }
  | {
      readonly kind: 'exited';
      readonly slot: number;
      readonly how: string;
      readonly bySignal: boolean;
      readonly lastLines: readonly string[];
    }
  // The leader starts and restarts workers, and ends the job. `redirect` tells a task where the leader is.
  | { readonly kind: 'redirect'; readonly rank: number; readonly host: string }
  // A task that is refused tries the other ports, and then this one again.
  | { readonly kind: 'refused'; readonly reason: string }
  // A task whose GPUs are uncounted sends a second offer once its driver answers, and then gets a second `start`.
  | {
      readonly kind: 'start';
      readonly workers: RemoteWorkers;
      readonly token: string | null;
      readonly isUncounted?: boolean;
      /** The leader's end of the connection. Behind NAT, the follower has dialed another address. */
      readonly leaderHost?: string;
    }
  | { readonly kind: 'timeout'; readonly timeoutMs: number }
  | { readonly kind: 'warning'; readonly text: string }
  | { readonly kind: 'restart'; readonly slot: number }
  | { readonly kind: 'end'; readonly code: number; readonly error: string | null; readonly report: object | null };

export type RemoteWorkers = Omit<WorkerProcessesOptions, 'environment' | 'joinToken' | 'tree' | 'adopted'>;
