import { monotonicMs } from '@circlet/common/internal/clocks';
import { ledgerOf } from '@circlet/ledger';
import { countStrangers, type OnStranger } from '@circlet/security';
import type { PlotSaver } from '../dashboard/plot-saver.ts';
import type { LiveRun } from '../dashboard/live-run.ts';
import type { Predecessor } from '../failover/predecessor.ts';
import type { StateFile } from '../failover/state-file.ts';
import type { FailoverWriter } from './failover-writer.ts';
import type { StragglerObserver } from '../health/stragglers/observe-stragglers.ts';
import type { StepTimeWatch } from '../health/step-time/watch-step-time.ts';
import type { HealthMonitor } from '../health/health-monitor.ts';
import type { Reporter } from '../output/reporter.ts';
import type { JobSecurity } from '../security/job-security.ts';
import type { RunMirror } from '../storage/run-mirror.ts';
import type { HistoryKeeper } from '../telemetry/history/keep-history.ts';
import { type CoordinatorMetrics, coordinatorMetrics } from '../telemetry/metrics.ts';
import type { MlflowLog } from '../telemetry/mlflow/mlflow-log.ts';
import { type ScrapeTargets, scrapeTargets } from '../telemetry/scrape-targets.ts';
import type { TensorboardLog } from '../telemetry/tensorboard/tensorboard-log.ts';
import { type RunTimeline, runTimeline } from '../telemetry/timeline/run-timeline.ts';
import { type WorkerRelay, workerRelay } from '../telemetry/worker-relay.ts';
import type { ControlHandlers, ControlServer } from './control-server.ts';
import type { JobOptions } from './job-options.ts';
import type { MembershipDriver } from './membership-driver.ts';
import type { RunObserver } from './observe-run.ts';
import { hostProcessTree, type ProcessTree } from '../processes/process-tree.ts';
import type { RunDirectory } from '../run-folder/run-directory.ts';
import type { RunLedger, RunLedgerOptions } from './run-ledger.ts';
import type { WorkerProcesses } from '../processes/worker-processes.ts';

/** A job is the coordinator's side of one training run. These parts exist before it opens a port or writes a file. */
export interface JobContext {
  readonly options: JobOptions;
  readonly reporter: Reporter;
  /** The dead coordinator that this one replaces, or null for a new run. */
  readonly predecessor: Predecessor | null;
  /** This coordinator's number within the run. It starts at 1, and rises each time a dead coordinator is replaced. */
  readonly incarnation: number;
  /** The folder and ledger of the run that is resumed, or null. */
  readonly resumed: RunLedgerOptions['resumed'];
  /** Looks up this host's processes. */
  readonly tree: ProcessTree;
  readonly metrics: CoordinatorMetrics;
  /** The workers' metrics addresses, for Prometheus. */
  readonly targets: ScrapeTargets;
  readonly relay: WorkerRelay;
  readonly timeline: RunTimeline | null;
  /** Counts and reports an unauthorized peer. */
  readonly onStranger: OnStranger;
  /** `isAsked` says that a person has asked the job to stop, which outweighs a preemption or a closed terminal. */
  readonly stop: { isAsked: boolean };
  readonly warn: (text: string) => void;
  /** The clock by which workers time out, in ms. */
  readonly timeMs: () => number;
  /** Reports that another coordinator has taken over. */
  readonly superseded: (error: Error) => void;
  /** Rejects with the error that was passed to `superseded`. */
  readonly whenSuperseded: Promise<never>;
  /** The servers open first and reach the job through this field. It is null until `assembleJob` sets it. */
  job: Job | null;
}

/** The servers of a job. */
export interface JobEndpoints {
  readonly security: JobSecurity;
  readonly control: ControlServer;
  /** The dashboard's origin, such as `http://127.0.0.1:9464`. */
  readonly origin: string;
  /** The file with the token that the dashboard's buttons need. */
  readonly pageTokenFile: string;
}

/** A job with its run folder, its `membership` and everything that observes it. */
export interface Job extends Omit<JobContext, 'job'>, JobEndpoints, AsyncDisposable {
  readonly directory: RunDirectory;
  /** Null unless the run is kept in object storage. */
  readonly mirror: RunMirror | null;
  /** `failover` saves the coordinator's state to this file, so that a successor can take over the run. */
  readonly stateFile: StateFile;
  readonly failover: FailoverWriter;
  readonly membership: MembershipDriver;
  readonly ledger: RunLedger;
  readonly observer: RunObserver;
  readonly stragglers: StragglerObserver;
  readonly stepTime: StepTimeWatch;
  readonly history: HistoryKeeper;
  readonly tensorboard: TensorboardLog;
  /** Null without `--mlflow`. */
  readonly mlflow: MlflowLog | null;
  /** The dashboard's view of the run. */
  readonly live: LiveRun;
  readonly plots: PlotSaver;
  readonly health: HealthMonitor;
  /** Passes a worker's message to the parts that use it. */
  readonly receive: ControlHandlers['message'];
  /** The worker processes of this node, once they are started. */
  workers: WorkerProcesses | null;
}

/** @throws UsageError, LedgerVersionError */
export function createJobContext(options: JobOptions, reporter: Reporter, predecessor: Predecessor | null): JobContext {
  const { resumedRun: run } = options;
  const metrics = coordinatorMetrics();
  const targets = scrapeTargets();
  predecessor?.state.membership.members.forEach(({ id, ready }) => {
    if (ready !== null) targets.register(id, ready.metricsAddress);
  });
  let onSuperseded: (error: Error) => void = () => undefined;
  const whenSuperseded = new Promise<never>((_resolve, reject) => (onSuperseded = reject));
  // This prevents an unhandled rejection before anything awaits the promise.
  whenSuperseded.catch(() => undefined);
  const context: JobContext = {
    ...{ options, reporter, predecessor, metrics, targets, superseded: onSuperseded, whenSuperseded },
    incarnation: (predecessor?.incarnation ?? 0) + 1,
    // An unreadable ledger is refused here, before the first file is written.
    resumed: run === null ? null : { run, ledger: ledgerOf(run) },
    relay: workerRelay((id, isSummary) => context.job?.control.send(id, 'metricsWanted', { isSummary })),
    tree: hostProcessTree(),
    timeline: options.trace === null ? null : runTimeline(options.trace),
    // Every unauthorized peer is counted, and `tell` warns the user of the 1st, 10th, 100th and so on per reason.
    onStranger: countStrangers({
      count: metrics.stranger,
      tell: (...peer) => context.job?.observer.unauthorized(...peer),
    }),
    stop: options.scheduled?.stop ?? { isAsked: false },
    warn: (text) => reporter.warn(text),
    timeMs: membershipClock(
      monotonicMs(),
      () => performance.now(),
      () => context.job?.failover.heldMs() ?? 0,
    ),
    job: null,
  };
  return context;
}

/** The clock is read at least twice a second, so a longer gap means that this process was suspended. */
const MAX_GAP_MS = 2_000;

/**
 * Returns the clock that decides when workers time out, in ms. It ignores changes of the wall clock, and pauses while
 * this process is stopped or suspended, or its messages wait for a disk, so that no worker is blamed for that.
 *
 * @param startMs - The first reading. A process that replaces a crashed one must continue that one's times.
 * @param nowMs - A monotonic clock.
 * @param heldMs - Returns for how long a message to the workers has been waiting for the disk.
 */
export function membershipClock(startMs: number, nowMs: () => number, heldMs = (): number => 0): () => number {
  let timeMs = startMs;
  let lastMs = nowMs();
  return () => {
    const now = nowMs();
    if (heldMs() < MAX_GAP_MS) timeMs += Math.min(now - lastMs, MAX_GAP_MS);
    lastMs = now;
    return timeMs;
  };
}
