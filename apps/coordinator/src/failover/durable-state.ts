import type { ControlBodies } from '@circlet/protocol';
import type { WorkerDevice } from '../run-folder/worker-devices.ts';
import type { LocalWorkers, StartedProcess } from '../processes/worker-processes.ts';
import type { MembershipState } from '../membership/state.ts';
import type { Report } from '../output/report.ts';
import type { Progress, RunShape } from '../output/reporter.ts';
import type { AccessOptions } from '../security/job-security.ts';

/** All that a coordinator's successor has to know. Keys are in a file of their own, what was trained is in the ledger. */
export interface DurableState {
  readonly job: DurableJob;
  /** Of the workers that the coordinator started itself, by slot. */
  readonly processes: readonly StartedProcess[];
  readonly membership: MembershipState;
  /** For the report. */
  readonly observed: ObservedRun;
}

/** What was asked for when the run began, as far as the membership's settings do not have it. */
export interface DurableJob {
  /** That its workers know, with the port. */
  readonly address: string;
  /** Where runs are kept; null: the run has a folder of its own. */
  readonly runsRoot: string | null;
  /** Folder of the run that it goes on with; null: none. */
  readonly resumedRun: string | null;
  readonly local: LocalWorkers | null;
  readonly access: AccessOptions;
  /** Of its live page and /metrics. */
  readonly pagePort: number;
}

/** What was seen of a run. Plain data. */
export interface ObservedRun {
  readonly shape: RunShape | null;
  readonly first: ControlBodies['ready'] | null;
  readonly last: Progress | null;
  readonly lastMs: number;
  readonly evaluations: Readonly<Record<string, ControlBodies['evaluation']>>;
  readonly replicaDifferences: readonly ControlBodies['replicasDiffered'][];
  readonly checkpoints: Report['checkpoints'];
  readonly devices?: readonly WorkerDevice[];
}
