import type { ControlBodies } from '@circlet/protocol';
import type { Shares } from '@circlet/recipe/internal';

/** What the user and the launcher have decided. A run changes some of it, as when it leaves out a GPU or turns XLA off. */
export interface MembershipSettings {
  /** The number of workers that the first generation waits for. */
  readonly numWorkers: number;
  /** The host of each further worker that belongs to the job, but was absent or had a bad GPU when it started. */
  readonly absentWorkers?: readonly string[];
  /** The GPUs for which `numWorkers` was lowered, so that each counts only once. */
  readonly badGpus?: readonly string[];
  /** The minimum size of later generations. */
  readonly minWorkers: number;
  /** Workers beyond these wait as spares. */
  readonly maxWorkers: number;
  /** A generation trains for at least this long before it is drained to admit new workers. */
  readonly dwellMs: number;
  /** How long the run waits with fewer than `minWorkers` before it ends. */
  readonly waitMs: number;
  /** This many failures within ten minutes quarantine a host or slot for five. The default is 3, and 0 turns it off. */
  readonly maxFailures?: number;
  /** Whether the classifier's weights are sharded, so that each rank has rows that no other has. */
  readonly hasShardedHead: boolean;
  /** Whether the workers shard the head if its classes make it large. */
  readonly isHeadOpen?: boolean;
  /** Whether the coordinator started the workers that have slots, and restarts them. */
  readonly restartsWorkers: boolean;
  readonly circletVersion: string;
  /** The hash of the code that every worker must run. Absent: any. */
  readonly codeHash?: string;
  /** Whether the run may resume from a checkpoint whose hash of the images differs. */
  readonly allowsChangedImages?: boolean;
  /** The command that a failure's message advises. Absent: the message names only the flags. */
  readonly resumeCommand?: ResumeCommand;
  /** The id of the job, which is the path of its run folder. */
  readonly job: string;
  readonly recipe: string;
  /** The recipe for each value of `precision: auto`. Absent if the workers do not decide it. */
  readonly autoRecipes?: Readonly<Record<'bf16' | 'fp32', string>>;
  /** The kind of device that every worker must use. Absent: either. */
  readonly device?: 'cpu' | 'gpu';
  readonly runDirectory: string;
  /** The `s3://` URL that the run folder is mirrored to. */
  readonly runUrl?: string;
  /** How long a worker tries to reconnect to a lost coordinator. */
  readonly coordinatorWaitMs: number;
  /** The value of `--port-range`. */
  readonly portRange?: string | undefined;
  /** A space and the sentence that names the `doctor` commands for this run's network. It is empty on one host. */
  readonly networkTest?: string;
  /** The checkpoint folder to resume from, or empty. */
  readonly resumePath: string;
  /** The number of micro-batches in a global batch, with the planned number of workers. */
  readonly numMicroBatches: number;
  /** What other numbers of workers divide the batch by. Absent: they deal out the same micro-batches. */
  readonly shares?: Shares;
  /** The micro-batch count and activation checkpointing in use, then leaner ones to try until the first step. */
  readonly memoryPlans?: ControlBodies['welcome']['memoryPlans'];
  /** This is present while the run may still turn XLA off. */
  readonly xlaRetry?: XlaRetry | undefined;
  /** Whether the run has turned XLA off, because it failed. */
  readonly withoutXla?: boolean;
  /** The last failure of XLA, in this run or in the one that it resumes. */
  readonly xlaFailure?: XlaFailure | undefined;
  /** Whether workers send a trace of every step. */
  readonly trace: boolean;
  /** The values of --heartbeat-timeout and --hang-timeout. When they are absent, the defaults apply. */
  readonly heartbeatTimeoutMs?: number;
  readonly hangTimeoutMs?: number;
  /** The time between ZeroMQ's heartbeats on each connection. When it is absent, that of a small run applies. */
  readonly pingIntervalMs?: number;
  /** A worker whose connection closes while it answers has this long to reconnect, because a firewall may have reset it. */
  readonly reconnectMs?: number;
  /** A training member that sends nothing for this long is lost. */
  readonly silenceMs: number;
  /** The same limit while a worker opens its data, compiles or evaluates, which blocks its event loop. */
  readonly buildingSilenceMs: number;
}

/** Returns the number of workers that the job was started for, including those that were absent. */
export function fullSize({ numWorkers, absentWorkers = [] }: MembershipSettings): number {
  return numWorkers + absentWorkers.length;
}

interface XlaRetry {
  /** All of the run's memory plans, from which it chooses again. */
  readonly memoryPlans: NonNullable<MembershipSettings['memoryPlans']>;
  /** Whether rank 0 has reported a step. */
  readonly hasStepped: boolean;
}

/** run.json stores this under `xlaFailure`. */
export interface XlaFailure {
  /** The GPU model, driver and libraries. It is empty if the worker crashed before it could name them. */
  readonly platform: string;
  readonly error: string;
}

/** The command that resumes a run on the same hosts, without its `--resume`. */
export interface ResumeCommand {
  readonly line: string;
  /** Whether the user named the run's folder, so that it continues there. */
  readonly isInPlace: boolean;
  /** The `--plugin` flags. */
  readonly plugins?: readonly string[];
  /** How the user must start it, as in `on every node, under Slurm`. */
  readonly how?: string;
}
