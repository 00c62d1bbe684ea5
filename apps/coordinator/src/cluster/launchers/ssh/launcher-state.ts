import type { RunNeeds } from '../../status/restart-rules.ts';
import type { TaskShare } from '../../job/offer.ts';
import type { Disconnection } from './connection.ts';
import type { Order, TaskRole, TaskState } from './messages.ts';

/** What the launcher knows of one host. Only the host itself can say that its task has ended. */
export interface HostState {
  /** The name that ssh is given. */
  readonly target: string;
  link: 'up' | 'connecting' | 'down';
  /** While the link is not up: since when, why, how many connections have failed, and when the next one is due. */
  outage: {
    readonly sinceMs: number;
    readonly why: Disconnection;
    readonly numFailures: number;
    /** The number of connections in a row whose command has failed on the host. */
    readonly numRemoteErrors: number;
    readonly retryAtMs: number;
  } | null;
  /** The number of the task's last start, and what has been heard of that task. */
  number: number;
  task: TaskState;
  startedMs: number;
  /** The number of times in a row that the task has ended soon after its start, while the job went on. */
  numRetries: number;
  /** When the task is due to start again. It is null until the task has ended. */
  restartAtMs: number | null;
  /** The last order that the current connection has carried to the current task. */
  ordered: Order | null;
  /** What the host has contributed to the last attempt that it began. */
  share: TaskShare | null;
  /** Whether the attempt has begun without this host, so that `task` is of an earlier one. */
  isLeftOut: boolean;
  /** Whether the host finds the run with its newest checkpoint, and without a live coordinator. */
  seesIdleRun: boolean;
}

/**
 * The state of the launcher of `--hosts`. A job is a sequence of attempts. An attempt starts a task on every host that
 * answers, and lasts as long as its coordinator.
 */
export interface LauncherState {
  hosts: readonly HostState[];
  /** The number of attempts that have begun. */
  attempt: number;
  /** When the last attempt was found to be over. It is null while an attempt runs, and 0 before the first. */
  overMs: number | null;
  /** The number of restarts since the last new checkpoint. */
  numRetries: number;
  /** The run's folder and the rank of its host, once a coordinator has opened it. */
  run: { readonly folder: string; readonly rank: number } | null;
  /** Whether the user has named that folder, so that a restart finds it without the launcher's help. */
  readonly isRunNamed: boolean;
  hasTrained: boolean;
  /** The step of the newest checkpoint that is known, or −1. */
  savedStep: number;
  needs: RunNeeds;
  /** The job's `--min-workers` and `--worker-wait`, once a coordinator has reported them. */
  limits: NonNullable<TaskState['limits']> | null;
  /** A person's request to stop. `wasIdle` says that it came between two attempts, when there was nothing to save. */
  stop: {
    readonly reason: string;
    readonly atMs: number;
    readonly wasIdle: boolean;
    readonly isSignal: boolean;
  } | null;
  /** When a second Ctrl-C came, or null. */
  forcedMs: number | null;
  hasExited: boolean;
}

export type LauncherEvent = { readonly nowMs: number } & (
  | { readonly kind: 'connected'; readonly rank: number }
  | { readonly kind: 'disconnected'; readonly rank: number; readonly why: Disconnection }
  | { readonly kind: 'reported'; readonly rank: number; readonly number: number; readonly task: TaskState }
  | { readonly kind: 'stop'; readonly reason: string; readonly isSignal?: boolean }
  | { readonly kind: 'looked'; readonly rank: number; readonly seesIdleRun: boolean }
  | { readonly kind: 'force' }
  | { readonly kind: 'tick' }
);

export type LauncherEffect =
  | { readonly kind: 'connect'; readonly rank: number; readonly number: number; readonly known: TaskState }
  /** All tasks of one attempt share a secret and a port. `runDir` is set once the run has a folder. */
  | { readonly kind: 'attempt'; readonly runDir: string | undefined }
  | { readonly kind: 'start'; readonly rank: number; readonly number: number; readonly role: TaskRole }
  | { readonly kind: 'order'; readonly rank: number; readonly order: Order }
  | { readonly kind: 'log'; readonly level: 'note' | 'warn'; readonly text: string }
  /** The run is now on this host, so the user can be told how to find it. */
  | { readonly kind: 'announce'; readonly rank: number }
  /** `abandonedRank` is that of a host which may still train, although the launcher exits. */
  | { readonly kind: 'exit'; readonly code: number; readonly reason: string; readonly abandonedRank?: number };

/** The result of an event: the next state, and the effects that the driver performs in order. */
export interface LauncherDecision {
  readonly state: LauncherState;
  readonly effects: LauncherEffect[];
}

export function initialLauncher(targets: readonly string[], isRunNamed: boolean): LauncherState {
  const hostNamed = (target: string): HostState => ({
    target,
    link: 'down',
    outage: null,
    number: 0,
    task: {},
    startedMs: 0,
    numRetries: 0,
    restartAtMs: null,
    ordered: null,
    share: null,
    isLeftOut: false,
    seesIdleRun: false,
  });
  return {
    hosts: targets.map(hostNamed),
    attempt: 0,
    overMs: 0,
    numRetries: 0,
    run: null,
    isRunNamed,
    hasTrained: false,
    savedStep: -1,
    needs: 'nothing',
    limits: null,
    stop: null,
    forcedMs: null,
    hasExited: false,
  };
}

/** Returns the rank of the coordinator's task. Task 0 hands that role to the task whose host has the newest checkpoint. */
export function leaderRank(state: LauncherState): number {
  return Math.max(0, ...tasksOf(state).map(({ leader }) => leader?.rank ?? 0));
}

/** Returns the tasks of the current or last attempt. */
export function tasksOf({ hosts }: LauncherState): TaskState[] {
  return hosts.filter(({ isLeftOut }) => !isLeftOut).map(({ task }) => task);
}

export function leaderOf(state: LauncherState): HostState {
  return state.hosts[leaderRank(state)] as HostState;
}

/** Returns whether a host has no task that may still run. */
export function isIdle({ number, task }: HostState): boolean {
  return number === 0 || task.end !== undefined;
}
