import { formatRecipe, type MemoryPlan, type Recipe, type WrittenRecipe, withBf16Buckets } from '@circlet/recipe';
import type { PageAccess } from '@circlet/security';
import type { PrefixLock } from '@circlet/storage';
import type { DeviceChoice } from '@circlet/tensorflow/hardware';
import type { TaskShare } from './offer.ts';
import type { MembershipSettings, XlaFailure } from '../membership/settings.ts';
import type { Timeouts } from '../membership/timeouts.ts';
import type { RunLock } from '../run-folder/run-lock.ts';
import type { JobLauncher } from '../run-folder/status-file.ts';
import type { RunNeeds } from '../status/restart-rules.ts';
import type { AccessOptions } from '../security/job-security.ts';
import type { Lineage } from '../settings/lineage.ts';
import type { MlflowTarget } from '../telemetry/mlflow/client.ts';
import type { TraceOptions } from '../telemetry/timeline/run-timeline.ts';
import type { StopHandlers } from '../processes/stop-requests.ts';
import type {
  LocalWorkers,
  WorkerProcesses,
  WorkerProcessesHandlers,
  WorkerProcessesOptions,
} from '../processes/worker-processes.ts';

/** The complete, validated settings of one training job. */
export interface JobOptions {
  readonly recipe: Recipe;
  /** The file of the face detector, which a new run's folder gets. */
  readonly detector?: Uint8Array | undefined;
  /** Whether the precision is undecided until workers join and report their hardware. `recipe` says fp32 meanwhile. */
  readonly isPrecisionOpen?: boolean;
  /** A bf16 recipe without `collective.bf16Buckets` all-reduces in bf16 buckets of this size. Null turns them off. */
  readonly bf16BucketMegabytes?: number | null | undefined;
  /** The value of `--device`. Default: auto. */
  readonly device?: DeviceChoice;
  /** Whether `head.sharded` is `auto`, which is stored as such. `recipe` says replicated unless it needs sharding. */
  readonly isHeadAuto?: boolean;
  /** Rewords the workers' refusal of a resumed run, so that it names the keys that have changed. */
  readonly explainRefusal?: ((code: string, message: string) => string) | undefined;
  /** The plugin files that the user of this process named. Local workers load these, and never those of a stored recipe. */
  readonly plugins?: readonly string[] | undefined;
  readonly numWorkers: number;
  /** The workers that a resume should start, if this job has too few GPUs for them. */
  readonly wantedWorkers?: number | undefined;
  /** The number of micro-batches in a global batch. */
  readonly numMicroBatches: number;
  /** Micro-batch and activation checkpointing settings, tried until one fits the GPUs. Default: the recipe's own. */
  readonly memoryPlans?: readonly MemoryPlan[];
  /** The failure of XLA that the resumed run has recorded. */
  readonly xlaFailure?: XlaFailure | undefined;
  readonly membership: MembershipOptions;
  readonly timeouts: Timeouts;
  /** The folder in which runs are created (`--runs`), and this run's own if `--run-dir` names it. */
  readonly runs: { readonly root: string; readonly path: string | undefined; readonly isLatest?: true };
  /** The `s3://` URL that the run folder is mirrored to. Absent: the run is local. */
  readonly runUrl?: string | undefined;
  /** The lock of `runUrl`, which the caller releases. */
  readonly prefixLock?: PrefixLock | undefined;
  /** The lock of a local `--run-dir`, which the caller releases. Any other folder is locked once it is opened. */
  readonly folderLock?: RunLock | null;
  /** The folder of the checkpoint to resume from, or empty. */
  readonly resumePath: string;
  /** The folder of the run that is resumed, or null for a new run. */
  readonly resumedRun: string | null;
  /** A coordinator that takes over has none, and continues what the run's folder holds. */
  readonly lineage?: Lineage;
  /** The `--resume` that the run began with, as it was typed. */
  readonly resumeFlag?: string | null;
  /** The flags from which `circlet train` chose the recipe, as text. */
  readonly chosenWith?: string | undefined;
  /** The address at which the coordinator listens for workers. */
  readonly bind: string;
  /** The workers that this process starts. It is null under `serve`, whose workers are started with `circlet join`. */
  readonly local: LocalWorkers | null;
  /** How workers authenticate. */
  readonly access: AccessOptions;
  /** The address and access rules of the dashboard and /metrics. */
  readonly metrics: PageAccess;
  /** The value of `--mlflow`. */
  readonly mlflow?: MlflowTarget | undefined;
  /** Null when no trace is recorded. */
  readonly trace: TraceOptions | null;
  /** Whether the report omits its plots of held-out embeddings. */
  readonly skipEmbeddings: boolean;
  readonly circletVersion: string;
  /** This is set when a launcher, such as Slurm or torchrun, has started this process. */
  readonly scheduled?: ScheduledJob | undefined;
  /** Whether the run folder may hold an earlier attempt at this run, which is continued in place. */
  readonly resumesInPlace?: boolean;
}

/** A job that a launcher has started, as its coordinator sees it. */
export interface ScheduledJob {
  /** The source of stop requests, in place of this process's signals. `subscribe` returns a function that ends the subscription. */
  readonly stop: {
    readonly signal: AbortSignal;
    subscribe(handlers: StopHandlers): () => void;
    /** Whether a person has asked for the stop. The job then exits with 0, so that nothing restarts it. */
    isAsked: boolean;
  };
  /** Whether Kubernetes, and no person, has stopped the job. Such a job should start again. */
  isEvicted(): boolean;
  /** Null when the job has a single task. */
  readonly group: TaskGroup | null;
  /** Closes the page that has served the metrics until the coordinator opens its own. */
  releaseMetricsPort?(): Promise<void>;
  /** It is null unless the launcher is that of `--hosts`. */
  readonly overSsh: SshJob | null;
  /** Receives the closing report. */
  onReport(report: { readonly complete: boolean }): void;
}

/** A job on `--hosts`, whose launcher restarts it after any end that nobody has asked for. */
export interface SshJob {
  /** The job's id, which stays the same through all restarts. */
  readonly job: string;
  readonly launcher: JobLauncher;
  /** A job is restarted with `--run-dir`. One that began without it must still become `runs/latest`. */
  readonly isLatest: boolean;
  readonly needs: RunNeeds;
  /** Tells the launcher how far the job has come. */
  record(progress: JobProgress): void;
}

export interface JobProgress {
  /** The run's folder, once the job has written its status there. */
  readonly runDir?: string;
  readonly hasTrained?: boolean;
  /** About the step of the newest checkpoint in that folder. */
  readonly savedStep?: number;
  /** These decide whether a job of several tasks can restart without some of its hosts. */
  readonly shares?: readonly TaskShare[] | undefined;
  readonly limits?: Pick<MembershipOptions, 'minWorkers' | 'waitMs'>;
}

/** The tasks of a job: the processes that a launcher such as Slurm started, each of which runs some workers. */
export interface TaskGroup {
  /** The address at which all tasks reach this node. */
  readonly address: string;
  readonly numTasks: number;
  readonly numNodes: number;
  readonly numWorkers: number;
  readonly numGpus: number;
  /** What each connected task contributes. */
  readonly shares: readonly TaskShare[];
  /** The host of each worker whose task is absent. `numWorkers` includes them, and they have the last slots. */
  readonly absentWorkers: readonly string[];
  /** The tasks whose GPUs cannot be counted. `numWorkers` has none of theirs, and each counts as one missing worker. */
  readonly uncounted: readonly TaskShare['offer'][];
  /** The workers of this task. */
  readonly own: { readonly numWorkers: number; readonly gpus: readonly string[]; readonly threads: number };
  /** Returns the same tasks with at most this many workers. */
  limitedTo(maxWorkers: number): TaskGroup;
  /** Starts the workers of all tasks, as `startWorkers` does on one host. */
  startWorkers(options: WorkerProcessesOptions, handlers: WorkerProcessesHandlers, run: GroupRun): WorkerProcesses;
}

/** The facts about the run that a `TaskGroup` needs to start its workers. */
export interface GroupRun {
  /** The recipe's threads for each worker, or null for a share of each task's cores. */
  readonly threads: number | null;
  /** A join token that lasts as long as the run, or null if workers need none. */
  readonly token: string | null;
  hasTrained(): boolean;
  /** Returns how long two tasks may be cut off from each other. It grows once the head is sharded. */
  taskTimeoutMs(): number;
  /**
   * Lets the workers of these slots leave after their step, and returns whether all have. If the others cannot go on
   * without them, the run saves a checkpoint and ends instead.
   */
  release(slots: readonly number[], reason: string): boolean;
}

/** Who may train in the run, and the limits and delays of elastic training. */
export interface MembershipOptions extends Pick<
  MembershipSettings,
  'codeHash' | 'isHeadOpen' | 'allowsChangedImages' | 'resumeCommand' | 'portRange'
> {
  readonly minWorkers: number;
  readonly maxWorkers: number;
  /** The shortest time that workers train before the run resizes to admit new ones. */
  readonly dwellMs: number;
  /** How long the run waits with fewer than `minWorkers` before it ends. */
  readonly waitMs: number;
  /** How long a worker tries to reconnect to a lost coordinator. */
  readonly coordinatorWaitMs: number;
  /** A host or local worker is barred for a while (quarantined) after this many failures. 0 turns that off. */
  readonly maxFailures: number;
  /** Whether the head is sharded. All workers then go back to a checkpoint when one is lost. */
  readonly hasShardedHead: boolean;
}

/** Returns the recipe as the workers get it and the run's folder keeps it. */
export function formatJobRecipe(
  { recipe, isHeadAuto = false, bf16BucketMegabytes }: JobOptions,
  precision: WrittenRecipe['precision'] = recipe.precision,
): string {
  const canResolveBuckets = precision !== 'auto' && bf16BucketMegabytes !== undefined;
  const { collective } = canResolveBuckets ? withBf16Buckets({ ...recipe, precision }, bf16BucketMegabytes) : recipe;
  const head: WrittenRecipe['head'] = isHeadAuto ? { ...recipe.head, sharded: 'auto' } : recipe.head;
  return formatRecipe({ ...recipe, precision, collective, head });
}
