import type { RunFolder } from '@circlet/checkpoint';
import type { ControlBodies } from '@circlet/protocol';
import type { AllReduceCheck, Trainer } from '@circlet/training';
import type { BuiltWorker } from '../build-worker.ts';
import type { BackgroundSaves } from '../checkpoint/background-saves.ts';
import type { RunLogger } from '../checkpoint/restore.ts';
import type { ControlLink } from '../control/control-link.ts';
import type { EvaluationMemory } from '../loop/evaluation.ts';
import type { FlightRecord } from '../telemetry/flight-record.ts';
import type { StepTimeline } from '../telemetry/step-timeline.ts';
import type { RankState } from './rank-state.ts';

/** What a worker keeps from one generation to the next. */
export interface Participant {
  readonly worker: BuiltWorker;
  /** The connection to the coordinator, whose reply to this worker's join was `welcome`. */
  readonly link: ControlLink;
  readonly welcome: ControlBodies['welcome'];
  /** The trainer is replaced when the head is re-sharded. */
  trainer: Trainer;
  /** The position in the data, and whether the trainer holds the run's current weights. */
  readonly rankState: RankState;
  /** The cache that evaluations share. */
  readonly memory: EvaluationMemory;
  readonly runFolder: RunFolder;
  readonly saves: BackgroundSaves;
  readonly allReduceTest: AllReduceCheck;
  /** The log of the last operations, like PyTorch's NCCL flight recorder. */
  readonly flight: FlightRecord;
  /** The profiler of every step. Without it, `dashboardTimeline` profiles single steps on request. */
  readonly timeline: StepTimeline | null;
  readonly dashboardTimeline: StepTimeline | null;
  readonly log: RunLogger;
}
