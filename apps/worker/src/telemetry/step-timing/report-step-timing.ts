import { secondsWaited } from '@circlet/prediction';
import type { ControlBodies } from '@circlet/protocol';
import type { PendingStep } from '@circlet/training';
import type { HostLoad } from './host-load.ts';
import type { SendQueues } from './send-queues.ts';

/** The report: timings summed since the last one, the host's load, and how busy each TCP link was. */
type TimingReport = ControlBodies['pace'];

/** Reports this rank's step timings regularly, from which the coordinator finds stragglers and their causes. */
export interface StepTimingReporter {
  /** Adds an optimizer step. `pending` has the timings of its gradient computation. */
  step(
    step: number,
    secondsByPhase: Readonly<Record<string, number>>,
    pending: Pick<PendingStep, 'seconds' | 'exchanges'>,
  ): void;
}

export interface StepTimingDependencies {
  readonly send: (report: TimingReport) => void;
  readonly load: () => HostLoad;
  readonly queues: Pick<SendQueues, 'take'>;
  readonly nowMs: () => number;
  /** The minimum time between two reports. */
  readonly intervalMs: number;
}

const ZERO_SUMS = { steps: 0, seconds: 0, dataSeconds: 0, computeSeconds: 0, exchangedBytes: 0 };

export function reportStepTiming(dependencies: StepTimingDependencies): StepTimingReporter {
  const { send, load, queues, nowMs, intervalMs } = dependencies;
  let sums = ZERO_SUMS;
  let lastMs = nowMs();
  return {
    step(step, secondsByPhase, pending) {
      const { exchanges } = pending;
      const { forwardBackward, gatherWait } = pending.seconds;
      // `exchanges` are the step's collective ops, and those on the `bulk` stream all-reduce the gradients.
      // `gatherWait` is the wait for other ranks' embeddings between two graphs, and `secondsWaited` the wait in
      // blocking ops inside a graph, such as SyncBatchNorm's. `apply` is the optimizer's update.
      const bulk = exchanges.filter(({ lane }) => lane === 'bulk');
      const computeSeconds =
        Math.max(0, forwardBackward - gatherWait - secondsWaited(exchanges)) + (secondsByPhase['apply'] ?? 0);
      sums = {
        steps: sums.steps + 1,
        seconds: sums.seconds + STEP_PHASES.reduce((sum, phase) => sum + (secondsByPhase[phase] ?? 0), 0),
        dataSeconds: sums.dataSeconds + (secondsByPhase['waiting for data'] ?? 0),
        computeSeconds: sums.computeSeconds + computeSeconds,
        exchangedBytes: sums.exchangedBytes + bulk.reduce((sum, { bytes }) => sum + bytes, 0),
      };
      if (nowMs() - lastMs < intervalMs) return;
      lastMs = nowMs();
      send({ ...sums, ...load(), lastStep: step, edges: queues.take() });
      sums = ZERO_SUMS;
    },
  };
}

/** A step consists of these phases. Validation and checkpoints happen between steps. */
const STEP_PHASES = ['waiting for data', 'gradients', 'apply'];
