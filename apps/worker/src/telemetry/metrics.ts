import type { StrangerReason } from '@circlet/security';
import { collectDefaultMetrics, Counter, Gauge, Histogram, Registry } from 'prom-client';
import { type CollectiveMetrics, collectiveMetrics } from './collective-metrics.ts';
import { type GpuMetrics, gpuMetrics } from './gpu-metrics.ts';

/** A worker's Prometheus metrics. */
export interface WorkerMetrics extends Pick<CollectiveMetrics, 'collective' | 'wait'> {
  readonly registry: Registry;
  /** The name of the run's folder. */
  readonly run: string;
  /** The rank in the most recent generation, or −1 before the first. */
  readonly rank: number;
  /** This worker's parts of the run's totals, which the coordinator sums. `hardwareLimit` is the peak FLOP/s. */
  readonly parts: {
    readonly phases: Histogram;
    readonly waiting: Counter;
    readonly allReduce: Counter;
    readonly flops: Counter;
    readonly hardwareLimit: Gauge;
    readonly brokenImages: Gauge;
    /** Counts the connections, messages and requests that were rejected as unauthorized or malformed. */
    readonly strangers: Counter;
    readonly collectives: CollectiveMetrics;
    readonly gpus: GpuMetrics;
  };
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

/** The buckets double from 10 ms (a small network on a GPU) to 40 s (ResNet100 on a few cores). */
const STEP_BUCKETS = [0.01, 0.02, 0.04, 0.08, 0.16, 0.32, 0.64, 1.28, 2.56, 5.12, 10.24, 20.48, 40.96];
/** The buckets grow fourfold, from 50 ms (a small network, a fast disk) to 14 minutes (a large head, a slow disk). */
const WRITE_BUCKETS = [0.05, 0.2, 0.8, 3.2, 12.8, 51.2, 204.8, 819.2];

export function workerMetrics(): WorkerMetrics {
  const registry = new Registry();
  let currentRank = -1;
  const registers = [registry];
  const counter = (name: string, help: string): Counter => new Counter({ name, help, registers });
  const gauge = (name: string, help: string): Gauge => new Gauge({ name, help, registers });
  collectDefaultMetrics({ register: registry });
  const phases = new Histogram({
    name: 'circlet_worker_phase_duration_seconds',
    help: 'Duration of each phase of a step. "waiting for data" is the input stall, and "gradients" includes the wait for the slowest worker.',
    labelNames: ['phase'],
    buckets: STEP_BUCKETS,
    registers,
  });
  const waiting = new Counter({
    name: 'circlet_worker_waiting_seconds_total',
    help: 'Time that this worker spent waiting for "data" or for other "workers".',
    labelNames: ['for'],
    registers,
  });
  const allReduce = new Counter({
    name: 'circlet_worker_all_reduce_seconds_total',
    help: 'Gradient all-reduce time: "hidden" overlaps the backward pass, and "exposed" follows it.',
    labelNames: ['part'],
    registers,
  });
  const loss = gauge('circlet_worker_loss', 'Mean loss over the global batch of the last step.');
  const rate = gauge('circlet_worker_learning_rate', 'Learning rate of the last step.');
  const images = counter('circlet_worker_images_total', 'Images that this worker has trained on.');
  const steps = counter('circlet_worker_steps_total', 'Optimizer steps that this worker applied.');
  const skippedBatches = counter(
    'circlet_worker_steps_refused_total',
    'Steps that were skipped because the loss or gradient was not finite.',
  );
  const strangers = new Counter({
    name: 'circlet_worker_strangers_total',
    help: 'Connections, frames and HTTP requests that this worker rejected as unauthorized or malformed.',
    labelNames: ['reason'],
    registers,
  });
  const brokenImages = gauge('circlet_worker_broken_images', 'Unreadable images that this worker skipped.');
  const flops = counter(
    'circlet_worker_flops_total',
    'Floating-point operations of convolutions and matrix products in applied steps, forward and backward.',
  );
  const hardwareLimit = gauge(
    'circlet_worker_hardware_limit_flops',
    'Peak FLOP/s of large matrix products on this worker in the precision of the recipe, measured at startup.',
  );
  const collectives = collectiveMetrics(registry, () => currentRank);
  const gpus = gpuMetrics(registry);
  const checkpoints = new Counter({
    name: 'circlet_worker_checkpoints_total',
    help: 'Scheduled checkpoints by outcome: "saved", "failed" or "left out". Only the worker that writes them counts them.',
    labelNames: ['outcome'],
    registers,
  });
  const checkpointSeconds = new Histogram({
    name: 'circlet_worker_checkpoint_write_seconds',
    help: 'Time to write, verify and rename a checkpoint in the background.',
    buckets: WRITE_BUCKETS,
    registers,
  });
  const generations = gauge('circlet_worker_generation', 'Number of the generation that this worker belongs to.');
  const rankGauge = gauge('circlet_worker_rank', 'Rank of this worker in its last generation, or −1 before the first.');
  rankGauge.set(currentRank);
  let run = '';
  const updateLabels = (): void =>
    registry.setDefaultLabels({
      ...(run === '' ? {} : { run }),
      ...(currentRank < 0 ? {} : { rank: String(currentRank) }),
    });
  return {
    registry,
    parts: { phases, waiting, allReduce, flops, hardwareLimit, brokenImages, strangers, collectives, gpus },
    collective: collectives.collective,
    wait: collectives.wait,
    setPeakFlops: (flopsPerSecond) => hardwareLimit.set(flopsPerSecond),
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
      rankGauge.set(rank);
      generations.set(generation);
    },
    step(step) {
      Object.entries(step.seconds).forEach(([phase, value]) => phases.observe({ phase }, value));
      waiting.inc({ for: 'data' }, step.seconds['waiting for data'] ?? 0);
      waiting.inc({ for: 'workers' }, step.waitedSeconds);
      allReduce.inc({ part: 'hidden' }, step.hiddenSeconds);
      allReduce.inc({ part: 'exposed' }, step.allReduceSeconds - step.hiddenSeconds);
      loss.set(step.loss);
      rate.set(step.learningRate);
      brokenImages.set(step.skipped);
      flops.inc(step.flops);
      images.inc(step.images);
      steps.inc();
    },
    batchSkipped: () => skippedBatches.inc(),
    countRejection: (reason) => strangers.inc({ reason }),
    checkpoint(outcome, seconds) {
      checkpoints.inc({ outcome });
      if (seconds !== undefined) checkpointSeconds.observe(seconds);
    },
  };
}
