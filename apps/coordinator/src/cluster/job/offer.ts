/** A task's parsed flags, by their names in camel case. */
export type TaskOptions = Readonly<Record<string, unknown> & { portRange?: string }>;

/**
 * The resources of one task, which is a process that a launcher such as Slurm started. At the rendezvous, each task
 * sends this with its Circlet `version`, its index among the tasks and their number.
 */
export interface Offer {
  readonly version: string;
  readonly codeHash?: string;
  /** The task's `job`. A task of an earlier release sends none. */
  readonly job?: string;
  readonly jobByFolder?: string | undefined;
  readonly options?: TaskOptions;
  readonly rank: number;
  readonly size: number;
  readonly host: string;
  /** It differs between machines that have the same host name. */
  readonly machine?: string;
  /** The CPUs that the task may run on, as Linux lists them. Tasks of one host with the same list share `cores`. */
  readonly cpuSet: string;
  readonly cores: number;
  /** The most cores that the launcher allows this task alone, or null. */
  readonly maxCores: number | null;
  /** The visible GPUs. Tasks that see the same ones divide them. A dead one has an empty UUID. */
  readonly gpus: readonly { readonly id: string; readonly uuid: string }[];
  /** The step of the newest checkpoint in this node's `--run-dir`, or -1. */
  readonly savedStep: number;
  /** The step of the newest checkpoint on this node of the run that `--resume` names. Default: -1. */
  readonly resumeStep?: number;
  /** Whether `--data` names a path that exists on this node. */
  readonly hasData?: boolean;
  /** Why the task cannot train, or null. If it has `gpus` nonetheless, they are dead, and the job may do without them. */
  readonly problem: string | null;
  /** Whether `problem` is that no GPU answers. If `gpus` is empty then, their number is unknown. */
  readonly hasDeadDriver?: boolean;
  /** Whether `problem` comes from the machine, such as a dead GPU driver, and not from the user's flags. */
  readonly isNodeFault?: boolean;
}

/** What a task has contributed to a job, and the address at which the other tasks have reached its node. */
export interface TaskShare {
  readonly offer: Offer;
  readonly numWorkers: number;
  readonly address: string;
}
