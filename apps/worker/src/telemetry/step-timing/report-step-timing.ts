import { secondsWaited } from '@circlet/prediction';
import type { ControlBodies } from '@circlet/protocol';
import type { PendingStep } from '@circlet/training';
import type { HostLoad } from './host-load.ts';
import type { SendQueues } from './send-queues.ts';

/** The report: timings summed since the last one, the host's load, and how busy each TCP link was. */
type TimingReport = ControlBodies['pace'];

/** Reports this rank's step timings regularly, from which the coordinator finds out what the steps wait for. */
export interface StepTimingReporter {
  /** Adds an optimizer step. `pending` has the timings of its gradient computation. */
  step(step: number, secondsByPhase: SecondsByPhase, pending: GradientTimings, work: StepWork): void;
  /** Sends the remaining steps. The pauses that have followed the last one get a report without steps. */
  flush(secondsByPhase?: SecondsByPhase): void;
}

interface StepWork {
  readonly images: number;
  readonly hasCompiled: boolean;
}

type SecondsByPhase = Readonly<Record<string, number>>;
type GradientTimings = Pick<PendingStep, 'seconds' | 'exchanges'>;

export interface StepTimingDependencies {
  readonly send: (report: TimingReport) => void;
  readonly load: () => HostLoad;
  readonly queues: Pick<SendQueues, 'take'>;
  /** Returns the total time in which this rank's images were being read or decoded. */
  readonly loadingSeconds?: (() => number) | undefined;
  /** The host's network interfaces, of which the first carries the gradients. */
  readonly interfaces?: readonly string[];
  readonly nowMs: () => number;
  /** The minimum time between two reports. */
  readonly intervalMs: number;
}

/** The times of one step, in seconds. */
interface StepTimes extends StepWork {
  readonly step: number;
  readonly all: number;
  readonly data: number;
  readonly wait: number;
  readonly compute: number;
  readonly exchangedBytes: number;
}

export function reportStepTiming(dependencies: StepTimingDependencies): StepTimingReporter {
  const { send, load, queues, loadingSeconds = () => 0, interfaces = [], nowMs, intervalMs } = dependencies;
  let steps: StepTimes[] = [];
  let lastStep = 0;
  let lastStepMs = Infinity;
  let [validationSeconds, checkpointSeconds] = [0, 0];
  let [lastMs, lastLoadingSeconds] = [nowMs(), loadingSeconds()];
  const sum = (key: Exclude<keyof StepTimes, 'hasCompiled'>): number =>
    steps.reduce((total, times) => total + times[key], 0);
  /** Counts the pauses among these phases, and returns their length. The replicas are compared before each checkpoint. */
  const addPauses = ({ validation = 0, checkpoint = 0, 'replica audit': audit = 0 }: SecondsByPhase): number => {
    validationSeconds += validation;
    checkpointSeconds += checkpoint + audit;
    return validation + checkpoint + audit;
  };
  const flush = (secondsByPhase: SecondsByPhase = {}): void => {
    if (addPauses(secondsByPhase) === 0 && steps.length === 0) return;
    send({
      ...load(),
      steps: steps.length,
      lastStep,
      seconds: sum('all'),
      dataSeconds: sum('data'),
      computeSeconds: sum('compute'),
      exchangedBytes: sum('exchangedBytes'),
      ...queues.take(),
      dataByStep: steps.map(({ data }) => data),
      waitByStep: steps.map(({ wait }) => wait),
      restByStep: steps.map(({ all, data, wait }) => Math.max(0, all - data - wait)),
      loadingSeconds: loadingSeconds() - lastLoadingSeconds,
      interfaces,
      compilingSteps: steps.filter(({ hasCompiled }) => hasCompiled).map(({ step }) => step),
      validationSeconds,
      checkpointSeconds,
      imagesPerStep: steps.at(-1)?.images ?? 0,
    });
    [validationSeconds, checkpointSeconds] = [0, 0];
    [steps, lastMs, lastLoadingSeconds] = [[], nowMs(), loadingSeconds()];
  };
  return {
    step(step, secondsByPhase, pending, work) {
      // The clock also covers the worker's own work between the phases, such as its reports.
      const elapsed = (nowMs() - lastStepMs) / 1000 - addPauses(secondsByPhase);
      lastStepMs = nowMs();
      const { 'waiting for data': data = 0, gradients = 0, apply = 0 } = secondsByPhase;
      const { forwardBackward, allReduceWait } = pending.seconds;
      const wait = secondsInCollectives(pending);
      const buckets = pending.exchanges.filter(({ lane }) => lane === 'bulk');
      steps.push({
        ...work,
        step,
        all: Math.max(elapsed, data + gradients + apply),
        data,
        wait,
        compute: Math.max(0, forwardBackward + allReduceWait - wait) + apply,
        exchangedBytes: buckets.reduce((total, { bytes }) => total + bytes, 0),
      });
      lastStep = step;
      if (nowMs() - lastMs >= intervalMs) flush();
    },
    flush(secondsByPhase) {
      flush();
      flush(secondsByPhase);
    },
  };
}

/**
 * Returns how long a step did nothing but wait for collective ops: for other ranks' embeddings between two graphs, for
 * blocking ops inside a graph, such as SyncBatchNorm's, and for whatever outlasts the backward pass.
 */
export function secondsInCollectives({ seconds, exchanges }: GradientTimings): number {
  return seconds.gatherWait + secondsWaited(exchanges, seconds.forwardBackward) + seconds.allReduceWait;
}
