import type { ControlBodies } from '@circlet/protocol';
import { WORKER_METRICS } from '@circlet/protocol/internal';
import { addStepTimes, NO_STEP_TIME, type StepTime } from '../../run-folder/step-time.ts';
import type { WorkerTotals } from '../worker-totals.ts';
import type { HistoryWork, JobTotals } from './history-format.ts';

interface StepPlace {
  /** The number of steps before this one that were never reported. It is negative after a return to a checkpoint. */
  readonly stepsAhead: number;
  /** The time since the previous report, or since the job began to train. */
  readonly seconds: number;
  readonly worldSize: number;
}

/** Adds one job's work to that of the run's earlier jobs. */
export class WorkCounter {
  #work: HistoryWork;
  readonly #earlierJobs: JobTotals;

  /** @param isSameJob - Whether `saved` includes the beginning of this job, as after a failover. */
  constructor(saved: HistoryWork, isSameJob: boolean) {
    this.#work = isSameJob ? saved : { ...saved, jobStepTime: undefined };
    const { trainSeconds = 0, processorSeconds, flops } = saved;
    const none = { trainSeconds: 0, processorSeconds: 0, flops: 0 };
    this.#earlierJobs = isSameJob ? (saved.earlierJobs ?? none) : { trainSeconds, processorSeconds, flops };
  }

  get trainSeconds(): number {
    return this.#work.trainSeconds ?? 0;
  }

  step({ images, seconds: phases }: ControlBodies['progress'], { stepsAhead, seconds, worldSize }: StepPlace): void {
    const work = this.#work;
    const phaseSeconds = { ...work.phaseSeconds };
    for (const timing of phases) phaseSeconds[timing.phase] = (phaseSeconds[timing.phase] ?? 0) + timing.seconds;
    // The reports that a killed coordinator has lost count with the run's mean speed.
    const unreportedImages = Math.max(0, stepsAhead) * images;
    this.#addTime(seconds + (unreportedImages * this.trainSeconds) / Math.max(1, work.images), worldSize);
    this.#work = {
      ...this.#work,
      images: work.images + unreportedImages + images,
      repeatedImages: (work.repeatedImages ?? 0) + Math.max(0, -stepsAhead) * (work.lastBatchSize ?? images),
      lastBatchSize: images,
      phaseSeconds,
    };
  }

  stepTime(time: StepTime): void {
    const { stepTime = NO_STEP_TIME, jobStepTime = NO_STEP_TIME } = this.#work;
    this.#work = {
      ...this.#work,
      stepTime: addStepTimes(stepTime, time),
      jobStepTime: addStepTimes(jobStepTime, time),
    };
  }

  ended(jobSeconds: number, worldSize: number): void {
    this.#addTime(this.#earlierJobs.trainSeconds + jobSeconds - this.trainSeconds, worldSize);
  }

  /** Returns the totals. The workers' reports cover this job, and never lower a total, even when workers are gone. */
  work(totals: Pick<WorkerTotals, 'valuesOf'>): HistoryWork {
    const sum = (values: readonly number[]): number => values.reduce((all, value) => all + value, 0);
    const total = (key: 'processorSeconds' | 'flops', metric: string): number | null => {
      const earlier = this.#earlierJobs[key];
      return earlier === null ? null : Math.max(this.#work[key] ?? 0, earlier + sum(totals.valuesOf(metric)));
    };
    const limits = totals.valuesOf(WORKER_METRICS.peakFlops.total.name).filter((value) => value > 0);
    this.#work = {
      ...this.#work,
      processorSeconds: total('processorSeconds', WORKER_METRICS.cpuSeconds.total.name),
      flops: total('flops', WORKER_METRICS.flops.total.name),
      limitPerWorker: limits.length > 0 ? sum(limits) / limits.length : this.#work.limitPerWorker,
      earlierJobs: this.#earlierJobs,
    };
    return this.#work;
  }

  #addTime(seconds: number, worldSize: number): void {
    const workerSeconds = Math.max(0, this.#work.workerSeconds + seconds * worldSize);
    this.#work = { ...this.#work, trainSeconds: Math.max(0, this.trainSeconds + seconds), workerSeconds };
  }
}
