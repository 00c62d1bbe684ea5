/** Declares a Prometheus metric that each worker serves. */
export interface WorkerMetric<Label extends string = string> {
  readonly name: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  readonly labels?: readonly Label[];
  readonly buckets?: readonly number[];
  /** The coordinator serves this metric over all workers. Of a histogram, it counts the sum of the observations. */
  readonly total?: {
    readonly name: `circlet_workers_${string}`;
    readonly help: string;
    /** Maps the total's labels to the worker's. By default, the total has the same labels. */
    readonly labels?: Readonly<Record<string, Label>>;
    /** Only the series with these label values count. */
    readonly only?: Readonly<Partial<Record<Label, string>>>;
    /** Says how a gauge's values are combined. The default is their sum. */
    readonly reduction?: 'mean' | 'max';
  };
}

/** A worker registers and sends its metrics by this table, and the coordinator registers their totals by it. */
export const WORKER_METRICS = {
  // The buckets double from 10 ms (a small network on a GPU) to 40 s (ResNet100 on a few cores).
  phases: {
    name: 'circlet_worker_phase_duration_seconds',
    type: 'histogram',
    help: 'Duration of each phase of a step. "waiting for data" is the input stall, and "gradients" includes the wait for the slowest worker.',
    labels: ['phase'],
    buckets: [0.01, 0.02, 0.04, 0.08, 0.16, 0.32, 0.64, 1.28, 2.56, 5.12, 10.24, 20.48, 40.96],
    total: {
      name: 'circlet_workers_phase_seconds_total',
      help: 'Time spent in each phase of a step, summed over workers.',
    },
  },
  waiting: {
    name: 'circlet_worker_waiting_seconds_total',
    type: 'counter',
    help: 'Time that this worker spent waiting for "data" or for other "workers".',
    labels: ['for'],
    total: {
      name: 'circlet_workers_waiting_seconds_total',
      help: 'Time spent waiting for "data" or for other "workers", summed over workers.',
    },
  },
  allReduce: {
    name: 'circlet_worker_all_reduce_seconds_total',
    type: 'counter',
    help: 'Gradient all-reduce time: "hidden" overlaps the backward pass, and "exposed" follows it.',
    labels: ['part'],
    total: {
      name: 'circlet_workers_all_reduce_seconds_total',
      help: 'Gradient all-reduce time, summed over workers: "hidden" overlaps the backward pass, and "exposed" follows it.',
    },
  },
  loss: { name: 'circlet_worker_loss', type: 'gauge', help: 'Mean loss over the global batch of the last step.' },
  learningRate: { name: 'circlet_worker_learning_rate', type: 'gauge', help: 'Learning rate of the last step.' },
  images: { name: 'circlet_worker_images_total', type: 'counter', help: 'Images that this worker has trained on.' },
  steps: { name: 'circlet_worker_steps_total', type: 'counter', help: 'Optimizer steps that this worker applied.' },
  skippedBatches: {
    name: 'circlet_worker_steps_refused_total',
    type: 'counter',
    help: 'Steps that were skipped because the loss or gradient was not finite.',
  },
  // The label `bucket` has few values, because every step runs the same ops. `lane` is `bulk` for gradients, and `urgent` for
  // the forward pass. The bounds range from a barrier within a host to a large gradient on a slow network.
  collectiveDurations: {
    name: 'circlet_collective_duration_seconds',
    type: 'histogram',
    help: 'Duration of one collective op by bucket or op name, including the wait for peers.',
    labels: ['bucket', 'lane'],
    buckets: [0.0001, 0.0004, 0.0016, 0.0064, 0.0256, 0.1024, 0.4096, 1.6384, 6.5536, 13.1072],
  },
  collectiveBytes: {
    name: 'circlet_collective_bytes_total',
    type: 'counter',
    help: 'Size of the buffers that were reduced or gathered, by bucket or op name.',
    labels: ['bucket', 'lane'],
  },
  collectiveSeconds: {
    name: 'circlet_collective_seconds_total',
    type: 'counter',
    help: 'Time spent in collective ops, including the wait for peers, by all-reduce algorithm (such as "ring" or "tree") or by op (such as "all-gather").',
    labels: ['algorithm'],
    total: {
      name: 'circlet_workers_collective_seconds_total',
      help: 'Time spent in collective ops by algorithm, summed over workers.',
    },
  },
  busBytes: {
    name: 'circlet_collective_bus_bytes_total',
    type: 'counter',
    help: 'Bus bytes as NCCL defines them, such as 2(N − 1)/N times the size of an all-reduce. Divide by the seconds for the bus bandwidth.',
    labels: ['algorithm'],
    total: {
      name: 'circlet_workers_collective_bus_bytes_total',
      help: 'Bus bytes of collective ops, summed over workers. Divide by their seconds for the mean bus bandwidth per rank.',
    },
  },
  // A rank waits for two peers in a ring, about log N in halving-doubling, and "all" at a shared-memory barrier.
  collectiveWaiting: {
    name: 'circlet_collective_waiting_seconds_total',
    type: 'counter',
    help: 'Time spent in collective ops waiting to "receive" from a peer, to "send" to one, or for "everybody".',
    labels: ['kind', 'peer', 'rank'],
    total: {
      name: 'circlet_workers_edge_waiting_seconds_total',
      help: 'Time that rank "to" waited in collective ops for data from rank "from".',
      labels: { from: 'peer', to: 'rank' },
      only: { kind: 'receive' },
    },
  },
  flops: {
    name: 'circlet_worker_flops_total',
    type: 'counter',
    help: 'Floating-point operations of convolutions and matrix products in applied steps, forward and backward.',
    total: {
      name: 'circlet_workers_flops_total',
      help: 'Floating-point operations of convolutions and matrix products in applied steps, summed over workers.',
    },
  },
  peakFlops: {
    name: 'circlet_worker_hardware_limit_flops',
    type: 'gauge',
    help: 'Peak FLOP/s of large matrix products on this worker in the precision of the recipe, measured at startup.',
    total: {
      name: 'circlet_workers_hardware_limit_flops',
      help: 'Measured peak FLOP/s of large matrix products, summed over the current workers.',
    },
  },
  brokenImages: {
    name: 'circlet_worker_broken_images',
    type: 'gauge',
    help: 'Unreadable images that this worker skipped.',
    total: { name: 'circlet_workers_broken_images', help: 'Unreadable images that were skipped, summed over workers.' },
  },
  strangers: {
    name: 'circlet_worker_strangers_total',
    type: 'counter',
    help: 'Connections, frames and HTTP requests that this worker rejected as unauthorized or malformed.',
    labels: ['reason'],
    total: {
      name: 'circlet_workers_strangers_total',
      help: 'Connections, frames and HTTP requests that workers rejected as unauthorized or malformed.',
    },
  },
  checkpoints: {
    name: 'circlet_worker_checkpoints_total',
    type: 'counter',
    help: 'Scheduled checkpoints by outcome: "saved", "failed" or "left out". Only the worker that writes them counts them.',
    labels: ['outcome'],
  },
  // The buckets grow fourfold, from 50 ms (a small network, a fast disk) to 14 minutes (a large head, a slow disk).
  checkpointSeconds: {
    name: 'circlet_worker_checkpoint_write_seconds',
    type: 'histogram',
    help: 'Time to write, verify and rename a checkpoint in the background.',
    buckets: [0.05, 0.2, 0.8, 3.2, 12.8, 51.2, 204.8, 819.2],
  },
  generation: {
    name: 'circlet_worker_generation',
    type: 'gauge',
    help: 'Number of the generation that this worker belongs to.',
  },
  rank: {
    name: 'circlet_worker_rank',
    type: 'gauge',
    help: 'Rank of this worker in its last generation, or −1 before the first.',
  },
  residentBytes: {
    name: 'process_resident_memory_bytes',
    type: 'gauge',
    help: 'Resident memory size in bytes.',
    total: { name: 'circlet_workers_resident_bytes', help: 'Resident memory, summed over worker processes.' },
  },
  cpuSeconds: {
    name: 'process_cpu_seconds_total',
    type: 'counter',
    help: 'Total user and system CPU time spent in seconds.',
    total: { name: 'circlet_workers_cpu_seconds_total', help: 'CPU time, summed over worker processes.' },
  },
  gpuMemory: {
    name: 'circlet_gpu_memory_bytes',
    type: 'gauge',
    help: 'GPU memory that is "used" by any process, and in "total".',
    labels: ['gpu', 'state'],
    total: {
      name: 'circlet_workers_gpu_memory_bytes',
      help: 'GPU memory that is "used" by any process, and in "total", summed over the GPUs of all workers.',
      labels: { state: 'state' },
    },
  },
  gpuUtilization: {
    name: 'circlet_gpu_utilization_ratio',
    type: 'gauge',
    help: 'Fraction of time in which a kernel was running on the GPU, as nvidia-smi reports it.',
    labels: ['gpu'],
    total: {
      name: 'circlet_workers_gpu_utilization_ratio',
      help: 'GPU utilization from 0 to 1, averaged over the GPUs of all workers.',
      labels: {},
      reduction: 'mean',
    },
  },
  gpuTemperature: {
    name: 'circlet_gpu_temperature_celsius',
    type: 'gauge',
    help: 'Temperature of the GPU.',
    labels: ['gpu'],
    total: {
      name: 'circlet_workers_gpu_temperature_celsius',
      help: 'Temperature of the hottest GPU.',
      labels: {},
      reduction: 'max',
    },
  },
  gpuPower: {
    name: 'circlet_gpu_power_watts',
    type: 'gauge',
    help: 'Power draw of the GPU.',
    labels: ['gpu'],
    total: {
      name: 'circlet_workers_gpu_power_watts',
      help: 'Power draw, summed over the GPUs of all workers.',
      labels: {},
    },
  },
} as const;

export type WorkerMetricKey = keyof typeof WORKER_METRICS;
export type WorkerMetricLabel<Key extends WorkerMetricKey> = (typeof WORKER_METRICS)[Key] extends {
  labels: readonly (infer Label extends string)[];
}
  ? Label
  : never;

/** This type rejects a total that names a label which its metric lacks. */
const CHECKED: { readonly [Key in WorkerMetricKey]: WorkerMetric<WorkerMetricLabel<Key>> } = WORKER_METRICS;

/** A total with its defaults filled in. */
export interface TotalMetric {
  readonly name: string;
  readonly help: string;
  readonly source: WorkerMetric;
  readonly labels: Readonly<Record<string, string>>;
  readonly only: Readonly<Partial<Record<string, string>>>;
  /** `counter` is a sum that includes the workers that have left. */
  readonly reduction: 'counter' | 'sum' | 'mean' | 'max';
}

export const TOTAL_METRICS: readonly TotalMetric[] = Object.values<WorkerMetric>(CHECKED).flatMap((source) => {
  const { type, total, labels = [] } = source;
  if (total === undefined) return [];
  return {
    name: total.name,
    help: total.help,
    source,
    labels: total.labels ?? Object.fromEntries(labels.map((label) => [label, label])),
    only: total.only ?? {},
    reduction: type === 'gauge' ? (total.reduction ?? 'sum') : 'counter',
  };
});
