import type { ControlBodies } from '@circlet/protocol';
import type { WorkerDevice } from '../run-folder/worker-devices.ts';
import type { LocalWorkers, StartedProcess } from '../processes/worker-processes.ts';
import type { SymptomWarnings } from '../health/symptoms.ts';
import type { MembershipState } from '../membership/state.ts';
import type { Report } from '../output/report.ts';
import type { Progress, RunShape } from '../output/reporter.ts';
import type { AccessOptions } from '../security/job-security.ts';

/**
 * The state that a coordinator saves so that another can take over its run. `membership` says which workers train. The
 * cryptographic keys and the log of trained samples are in other files.
 */
export interface DurableState {
  readonly job: DurableJob;
  /** The worker processes that the coordinator started itself. */
  readonly processes: readonly StartedProcess[];
  readonly membership: MembershipState;
  /** The data collected for the final report. */
  readonly observed: ObservedRun;
}

/** The job's options that the membership settings do not hold. */
export interface DurableJob {
  /** The address that the workers connect to, with its port. */
  readonly address: string;
  /** The folder that holds all runs, or null if `--run-dir` named this run's folder. */
  readonly runsRoot: string | null;
  /** The folder of the run that is resumed, or null. */
  readonly resumedRun: string | null;
  /** The settings of the workers that the coordinator starts itself, if any. `access` controls who may join. */
  readonly local: LocalWorkers | null;
  readonly access: AccessOptions;
  /** The port of the dashboard and of /metrics. */
  readonly pagePort: number;
}

/** The progress, evaluations and checkpoints that the coordinator has recorded so far, as plain data. */
export interface ObservedRun {
  /** The run's number of steps, its world size and its start time. */
  readonly shape: RunShape | null;
  /** The training plan that the first workers agreed on. */
  readonly first: ControlBodies['ready'] | null;
  /** The last applied step, which was reported at `lastMs`. */
  readonly last: Progress | null;
  readonly lastMs: number;
  readonly evaluations: Readonly<Record<string, ControlBodies['evaluation']>>;
  /** The reports of steps at which the ranks' copies of the weights differed. */
  readonly replicaDifferences: readonly ControlBodies['replicasDiffered'][];
  readonly checkpoints: Report['checkpoints'];
  readonly devices?: readonly WorkerDevice[];
  readonly warnings?: SymptomWarnings;
}
