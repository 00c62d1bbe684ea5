// `--hosts` has three kinds of process. The launcher is the one that the user started. It keeps one ssh connection to a
// relay on each host. The relay starts that host's task whenever the launcher asks, and reports the task's log and
// state. A task shares nothing with the connection but files, so it outlives both of the others, and a new relay finds it
// again.
import type { JobProgress } from '../../job/job-options.ts';
import type { HostProcess, StopRequest } from '../../run-folder/status-file.ts';
import type { RunNeeds } from '../../status/restart-rules.ts';
import type { RunFacts } from '../../status/run-facts.ts';
import type { Leader } from '../follower.ts';
import type { Absence } from '../placement.ts';
import type { RecipeFlags } from './recipe-schemes.ts';

/** This variable has the value `relay` in a relay. */
export const OVER_SSH = 'CIRCLET_OVER_SSH';

/** A file named `stop` in the job's folder stops the job. With this text it ends a task at once, as a second Ctrl-C does. */
export const FORCE = 'force';

/** What replaces `--hosts` in a task. */
export interface TaskPlace extends TaskRole {
  readonly nodes: number;
  readonly nodeRank: number;
  readonly rendezvous: string;
  /** Whether the launcher, and not the user, has added `--run-dir`. */
  readonly isLatest: boolean;
  /** The job's id, which stays the same through all restarts. */
  readonly job: string;
  readonly launcher: HostProcess & { readonly startedAt: string };
}

/** What the launcher has learnt from earlier tasks, and passes on to a new one. */
export interface TaskRole {
  /** The task that runs the coordinator, if that is known. */
  readonly leader?: Leader | undefined;
  readonly absence?: Absence | undefined;
  readonly needs: RunNeeds;
  /** Whether this host has had the run's folder. Its task then checks that no other job has resumed the run. */
  readonly hadRun: boolean;
}

/** Process ids are reused, so the start time identifies a process too. */
export interface Process {
  readonly pid: number;
  readonly began: string | undefined;
}

export interface TaskState extends JobProgress {
  readonly process?: Process | undefined;
  readonly leader?: Leader | undefined;
  /** It is set once a person has asked the job to stop. */
  readonly stopReason?: string;
  /** Whether the task has found that another job has resumed the run. */
  readonly isSuperseded?: boolean;
  /** The exit code that the coordinator has sent to this task at its orderly end. */
  readonly coordinatorCode?: number;
  /** Whether the host has lost the job's folder, so that this state may lack what the task did last. */
  readonly isIncomplete?: boolean;
  /** The error that has ended the task, or has kept it from starting. */
  readonly error?: string;
  /** How the task has ended. A killed one has no exit code, and its signal is known only to the relay that started it. */
  readonly end?: { readonly code: number | null; readonly signal?: string | null };
}

/** The launcher asks a task to stop, with a reason or with {@link FORCE}, or kills one that has lost its coordinator. */
export type Order = { readonly kind: 'stop'; readonly reason: string } | { readonly kind: 'kill' };

/** One start of one task. It is sent once, and the next relay cancels it if it has not arrived. */
export interface TaskStart {
  readonly kind: 'start';
  /** It counts the starts of this rank in the job. */
  readonly number: number;
  readonly place: TaskPlace;
  readonly args: readonly string[];
  /** They include the job's secret and credentials, which is why they travel through the standard input. */
  readonly variables: NodeJS.ProcessEnv;
}

/** This is the launcher's first request to a relay. */
export interface JobOpening {
  readonly kind: 'open';
  /** The job's folder for logs. */
  readonly folder: string;
  readonly rank: number;
  readonly recipeFlags?: RecipeFlags;
  /** The number of the last start, or 0 before the first. */
  readonly number: number;
  /** What the launcher has heard of that task. It keeps a live task from counting as ended if its files are deleted. */
  readonly known: TaskState;
  /** The bytes of the task's log that the launcher has seen. */
  readonly logOffset: number;
}

/** One line of a relay's input. `circlet status` and `circlet stop` send only the last two kinds. */
export type RelayRequest =
  | JobOpening
  | TaskStart
  | Order
  /** The relay answers with the facts of the run in `runDir`, or else with `pong`. */
  | { readonly kind: 'ping'; readonly runDir?: string | undefined }
  | { readonly kind: 'read'; readonly id: number; readonly runDir: string }
  | { readonly kind: 'request stop'; readonly id: number; readonly runDir: string; readonly request: StopRequest };

export interface HostReady {
  readonly version: string;
  /** In a clone, this names the copy of the build that the relay runs from. */
  readonly build: string | undefined;
  /** The job's folder on this host, which is a temporary one if the requested one cannot be written. */
  readonly folder: string;
  readonly hostname?: string;
  /** The kinds of URL in the job's recipe on this host, such as `s3://`. */
  readonly schemes?: readonly string[];
}

export type RelayMessage =
  /** This answers `open`, after the task's log and state have been brought up to date. */
  | ({ readonly kind: 'opened' } & HostReady)
  | { readonly kind: 'log'; readonly text: string; readonly logOffset: number }
  | { readonly kind: 'state'; readonly number: number; readonly state: TaskState }
  | { readonly kind: 'pong' }
  | { readonly kind: 'facts'; readonly facts: RunFacts | null; readonly id?: number; readonly error?: string };

/** A relay's lines begin with this, because a login script may print others. */
export const MESSAGE_PREFIX = 'circlet-relay ';

export function logName(rank: number): string {
  return `task-${rank}.log`;
}

/** The relay touches this file of the job's folder whenever it hears from the launcher. */
export function contactName(rank: number): string {
  return `.launcher-contact-${rank}`;
}
