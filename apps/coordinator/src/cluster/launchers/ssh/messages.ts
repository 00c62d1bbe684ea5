// `--hosts` has three kinds of process. The launcher is the one that the user started. It opens an ssh connection to a
// relay on each host. The relay starts a task, which trains, and reports that task's log and state. The task shares
// nothing with the connection but files, so it outlives both of the others, and a new relay finds it again.
import type { Leader } from '../follower.ts';

/** This variable has the value `relay` in a relay. */
export const OVER_SSH = 'CIRCLET_OVER_SSH';

/** A task stops, and so stops its job, when this file appears in the job's folder. The file may hold the reason. */
export const STOP_FILE = 'stop';
/** A stop file with this text ends a task at once, as a second Ctrl-C does. */
export const FORCE = 'force';

/** What replaces `--hosts` in a task. */
export interface TaskPlace {
  readonly nodes: number;
  readonly nodeRank: number;
  readonly rendezvous: string;
  /** Whether the launcher, and not the user, has added `--run-dir`. */
  readonly isLatest: boolean;
  /** The task that runs the coordinator, as far as this one knows. */
  readonly leader?: Leader | undefined;
}

/** Process ids are reused, so the start time identifies a process too. */
export interface Process {
  readonly pid: number;
  readonly began: string | undefined;
}

export interface TaskState {
  readonly process?: Process | undefined;
  readonly leader?: Leader | undefined;
  /** The run's folder, which only the coordinator's task knows. */
  readonly runDir?: string;
  /** Whether somebody has asked the job to stop. */
  readonly isStopped?: boolean;
  /** How the task has ended. A killed one has no exit code, and its signal is known only to the relay that started it. */
  readonly end?: { readonly code: number | null; readonly signal?: string | null };
}

/** The launcher asks a task to stop with a checkpoint or with {@link FORCE}, or kills one that has lost its coordinator. */
export type Order = { readonly stop: string } | { readonly kill: true };

/** One start of one task. However many relays receive it, it starts one process. */
export interface TaskStart {
  /** It counts the starts of this rank in the job. */
  readonly number: number;
  readonly place: TaskPlace;
  readonly args: readonly string[];
  /** They include the job's secret and credentials, which is why they travel through the standard input. */
  readonly variables: NodeJS.ProcessEnv;
}

/** This is the first line of a relay's input, and every further line is an {@link Order}. */
export interface RelayRequest {
  /** The job's folder for logs. */
  readonly folder: string;
  /** Without it, the relay only says `ready`. */
  readonly start?: TaskStart;
  /** The bytes of the task's log that the launcher has seen. */
  readonly logOffset?: number;
  /** The state that the launcher has last heard. It keeps the task from starting twice if its files are deleted. */
  readonly known?: TaskState;
  readonly order?: Order | undefined;
}

export interface HostReady {
  readonly version: string;
  /** In a clone, this names the copy of the build that the relay runs from. */
  readonly build: string | undefined;
  /** The job's folder on this host, which is a temporary one if the requested one cannot be written. */
  readonly folder: string;
}

export type RelayMessage =
  | ({ readonly kind: 'ready' } & HostReady)
  | { readonly kind: 'log'; readonly text: string; readonly logOffset: number }
  | { readonly kind: 'state'; readonly state: TaskState };

/** A relay's lines begin with this, because a login script may print others. */
export const MESSAGE_PREFIX = 'circlet-relay ';

export function logName(rank: number): string {
  return `task-${rank}.log`;
}
