import type { CollectiveReport, Wait } from '@circlet/collective';
import type { StrangerReason } from '@circlet/security';
import { Registry } from 'prom-client';
import type { GpuReading } from './gpu-metrics.ts';
import { registerMetrics } from './register-metrics.ts';

/** Records what a worker does in its Prometheus metrics, which `WORKER_METRICS` declares. */
export interface WorkerMetrics {
  readonly registry: Registry;
  /** The name of the run's folder. */
  readonly run: string;
  /** The rank in the most recent generation, or −1 before the first. */
  readonly rank: number;
  collective(report: CollectiveReport): void;
  wait(wait: Wait): void;
  /** Replaces the GPUs' readings. A value that is no longer reported loses its series. */
  setGpus(gpus: readonly GpuReading[]): void;
  /** Labels all metrics with the name of the run's folder. */
  setRun(run: string): void;
  /** Records the device's measured peak FLOP/s. */
  setPeakFlops(flopsPerSecond: number): void;
  /** Labels all metrics with the rank that this worker has in a new generation. */
  setRank(rank: number, generation: number): void;
  step(step: StepMetrics): void;
  /** Counts a batch that was skipped because its loss or gradient was not finite. */
  batchSkipped(): void;
  /** Counts a connection, message or HTTP request that was rejected as unauthorized or malformed. */
  countRejection(reason: StrangerReason): void;
  /** Counts a checkpoint that was saved, failed or was skipped. `seconds` is the time it took to save. */
  checkpoint(outcome: 'saved' | 'failed' | 'left out', seconds?: number): void;
}

export interface StepMetrics {
  /** The duration of each phase of the step, by the phase's name. */
  readonly seconds: Readonly<Record<string, number>>;
  /** The total time of the gradient all-reduce. `hiddenSeconds` of it overlapped the backward pass. */
  readonly allReduceSeconds: number;
  readonly hiddenSeconds: number;
  /** The time in which this rank was idle and waited for other ranks. */
  readonly waitedSeconds: number;
  readonly loss: number;
  readonly learningRate: number;
  /** The number of images that this worker trained on in the step. */
  readonly images: number;
  /** The number of images (not batches) that were skipped so far because they are unreadable. */
  readonly skipped: number;
  /** The floating-point operations of this worker's convolutions and matrix products in the step. */
  readonly flops: number;
}

export function workerMetrics(): WorkerMetrics {
  const registry = new Registry();
  let currentRank = -1;
  const metrics = registerMetrics(registry);
  metrics.rank.set(currentRank);
  let run = '';
  const updateLabels = (): void =>
    registry.setDefaultLabels({
      ...(run === '' ? {} : { run }),
      ...(currentRank < 0 ? {} : { rank: String(currentRank) }),
    });
  return {
    registry,
    collective({ name, lane, algorithm, bytes, busBytes, beginMs, endMs }) {
      const seconds = (endMs - beginMs) / 1000;
      metrics.collectiveDurations.observe({ bucket: name, lane }, seconds);
      metrics.collectiveBytes.inc({ bucket: name, lane }, bytes);
      metrics.collectiveSeconds.inc({ algorithm }, seconds);
      metrics.busBytes.inc({ algorithm }, busBytes);
    },
    wait({ kind, peer, beginMs, endMs }) {
      const labels = { kind, peer: peer === null ? 'all' : String(peer), rank: String(currentRank) };
      metrics.collectiveWaiting.inc(labels, (endMs - beginMs) / 1000);
    },
    setGpus(gpus) {
      const { gpuUtilization, gpuMemory, gpuTemperature, gpuPower } = metrics;
      for (const gauge of [gpuUtilization, gpuMemory, gpuTemperature, gpuPower]) gauge.reset();
      for (const { index: gpu, utilization, usedBytes, totalBytes, celsius, watts } of gpus) {
        if (utilization !== null) gpuUtilization.set({ gpu }, utilization);
        if (usedBytes !== null) gpuMemory.set({ gpu, state: 'used' }, usedBytes);
        if (totalBytes !== null) gpuMemory.set({ gpu, state: 'total' }, totalBytes);
        if (celsius !== null) gpuTemperature.set({ gpu }, celsius);
        if (watts !== null) gpuPower.set({ gpu }, watts);
      }
    },
    setPeakFlops: (flopsPerSecond) => metrics.peakFlops.set(flopsPerSecond),
    setRun(name) {
      run = name;
      updateLabels();
    },
    get run() {
      return run;
    },
    get rank() {
      return currentRank;
    },
    setRank(rank, generation) {
      currentRank = rank;
      updateLabels();
      metrics.rank.set(rank);
      metrics.generation.set(generation);
    },
    step(step) {
      Object.entries(step.seconds).forEach(([phase, value]) => metrics.phases.observe({ phase }, value));
      metrics.waiting.inc({ for: 'data' }, step.seconds['waiting for data'] ?? 0);
      metrics.waiting.inc({ for: 'workers' }, step.waitedSeconds);
      metrics.allReduce.inc({ part: 'hidden' }, step.hiddenSeconds);
      metrics.allReduce.inc({ part: 'exposed' }, step.allReduceSeconds - step.hiddenSeconds);
      metrics.loss.set(step.loss);
      metrics.learningRate.set(step.learningRate);
      metrics.brokenImages.set(step.skipped);
      metrics.flops.inc(step.flops);
      metrics.images.inc(step.images);
      metrics.steps.inc();
    },
    batchSkipped: () => metrics.skippedBatches.inc(),
    countRejection: (reason) => metrics.strangers.inc({ reason }),
    checkpoint(outcome, seconds) {
      metrics.checkpoints.inc({ outcome });
      if (seconds !== undefined) metrics.checkpointSeconds.observe(seconds);
    },
  };
}
