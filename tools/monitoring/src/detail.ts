import { graph, rate, RUN, WORKER } from './panels.ts';

interface Row {
  readonly title: string;
  /** Grafana runs the queries of a collapsed row only when it is opened. */
  readonly isCollapsed?: boolean;
  readonly panels: readonly ReturnType<typeof graph>[];
}

const ofRun = (metric: string): string => `${metric}{${RUN}}`;
const ofWorker = (metric: string): string => `${metric}{${WORKER}}`;
/** Sums a worker's rate over all other labels, which only the detailed metrics have. */
const rateBy = (label: string, metric: string): string => `sum by (run, worker, ${label}) (${rate(ofWorker(metric))})`;
const meanBy = (label: string, histogram: string): string =>
  `${rateBy(label, `${histogram}_sum`)} / ${rateBy(label, `${histogram}_count`)}`;

const LEARNING = [
  graph('Loss', 'none', 'The mean over the global batch.', [ofRun('circlet_loss')]),
  graph('Scores', 'percentunit', 'The metrics of the last validation.', [
    `${ofRun('circlet_validation_score')} or ${ofRun('circlet_verification_accuracy')}`,
    '{{score}}{{set}}',
  ]),
  graph(
    'Similarities',
    'none',
    'The mean and quantiles of the cosines of positive and negative pairs, which should move apart.',
    [ofRun('circlet_similarity_mean'), '{{pairs}} mean'],
    [ofRun('circlet_similarity'), '{{pairs}} {{level}}'],
  ),
  graph('Learning rate', 'none', '', [ofRun('circlet_learning_rate')]),
  graph('Gradient norm', 'none', 'The L2 norm before clipping.', [ofRun('circlet_gradient_norm')]),
  graph('Epochs', 'none', '', [ofRun('circlet_epoch')]),
];

const SPEED = [
  graph('Images per second', 'short', '', [ofRun('circlet:images_per_second')]),
  graph('Step time by phase', 's', 'The mean duration of each phase on rank 0.', [
    `${rate(ofRun('circlet_step_duration_seconds_sum'))} / ${rate(ofRun('circlet_step_duration_seconds_count'))}`,
    '{{phase}}',
  ]),
  graph(
    'Where the time goes',
    'percentunit',
    'The fraction of the time spent computing, waiting for images, the network or a slower worker, and in validations and checkpoints.',
    [ofRun('circlet:time_share'), '{{part}}'],
  ),
  graph(
    'Fraction of peak FLOP/s',
    'percentunit',
    'The peak is measured with large matrix products on the same devices.',
    [ofRun('circlet:hardware_limit_share')],
  ),
  graph(
    'All-reduce overlap and input stall',
    'percentunit',
    'The fraction of the all-reduce that overlaps the backward pass, and of the time spent waiting for data.',
    [ofRun('circlet:overlap_share'), 'overlap'],
    [ofRun('circlet:input_wait_share'), 'waiting for data'],
  ),
  graph(
    'Bus bandwidth',
    'Bps',
    'The mean for a rank, including the wait for slower ranks. Compare it with the link speed.',
    [ofRun('circlet:bus_bytes_per_second'), '{{algorithm}}'],
  ),
];

const HEALTH = [
  graph('Workers by state', 'none', '', [ofRun('circlet_members'), '{{state}}'], [ofRun('circlet_workers'), 'joined']),
  graph(
    'Ranks that others wait for',
    'none',
    'The mean number of ranks that wait for data from each of the ten slowest senders.',
    [`topk by (run) (10, ${rate(ofRun('circlet_workers_sender_waiting_seconds_total'))})`, 'rank {{from}}'],
  ),
  graph('Straggler', 'none', 'The slowdown of the straggling rank relative to the median rank.', [
    ofRun('circlet_straggler'),
    'rank {{straggler}}: {{cause}}',
  ]),
  graph(
    'Generations and lost workers',
    'none',
    'The counts since the coordinator started.',
    [ofRun('circlet_generation'), 'generations'],
    [ofRun('circlet_generations_abandoned_total'), 'generations abandoned'],
    [ofRun('circlet_workers_lost_total'), 'lost: {{code}}'],
  ),
  graph(
    'Hangs and recovery',
    's',
    'The current hang, and the 90th percentile over an hour of the time from an aborted generation to the next step.',
    [ofRun('circlet_hang_seconds'), 'hang'],
    [`histogram_quantile(0.9, sum by (run, le) (rate(${ofRun('circlet_recovery_seconds_bucket')}[1h])))`, 'recovery'],
  ),
  graph(
    'Faults',
    'none',
    'The counts since the coordinator started.',
    [ofRun('circlet_batches_refused_total'), 'batches skipped'],
    [ofRun('circlet_steps_abandoned_total'), 'steps repeated'],
    [ofRun('circlet_workers_broken_images'), 'corrupt images'],
    [ofRun('circlet_replica_differences_total'), 'replicas differed: {{outcome}}'],
    [`${ofRun('circlet_errors_total')} or ${ofRun('circlet_hangs_total')}`, '{{code}}{{cause}}'],
  ),
  graph('Checkpoints', 'none', '', [ofRun('circlet_checkpoints_total'), '{{outcome}}']),
  graph('Rejected connections', 'none', 'The sum over the coordinator and the workers.', [
    `sum by (run, reason) ({__name__=~"circlet_strangers_total|circlet_workers_strangers_total", ${RUN}})`,
    '{{reason}}',
  ]),
  graph('Samples in the ledger', 'short', 'The position up to which every sample is accounted for.', [
    ofRun('circlet_ledger_position'),
  ]),
];

const RESOURCES = [
  graph('CPU cores', 'short', 'The sum over all workers.', [rate(ofRun('circlet_workers_cpu_seconds_total'))]),
  graph('Memory', 'bytes', 'The sum over all workers.', [ofRun('circlet_workers_resident_bytes')]),
  graph('GPU utilization', 'percentunit', 'The mean over all GPUs.', [ofRun('circlet_workers_gpu_utilization_ratio')]),
  graph('GPU memory', 'bytes', 'The sum over all GPUs.', [ofRun('circlet_workers_gpu_memory_bytes'), '{{state}}']),
  graph('GPU temperature', 'celsius', 'The hottest GPU.', [ofRun('circlet_workers_gpu_temperature_celsius')]),
  graph('GPU power', 'watt', 'The sum over all GPUs.', [ofRun('circlet_workers_gpu_power_watts')]),
];

const EACH_WORKER = [
  graph('Step time by phase', 's', 'The mean duration.', [
    meanBy('phase', 'circlet_worker_phase_duration_seconds'),
    '{{worker}} {{phase}}',
  ]),
  graph('Waiting', 'percentunit', '', [
    rateBy('for', 'circlet_worker_waiting_seconds_total'),
    '{{worker}} for {{for}}',
  ]),
  graph('Gradient all-reduce', 'percentunit', '', [
    rateBy('part', 'circlet_worker_all_reduce_seconds_total'),
    '{{worker}} {{part}}',
  ]),
  graph(
    'FLOP/s',
    'flops',
    '',
    [rate(ofWorker('circlet_worker_flops_total')), '{{worker}}'],
    [ofWorker('circlet_worker_hardware_limit_flops'), '{{worker}} peak'],
  ),
  graph('Duration of a collective op', 's', 'The mean duration. Gradients travel on the lane "bulk".', [
    meanBy('lane', 'circlet_collective_duration_seconds'),
    '{{worker}} {{lane}}',
  ]),
  graph('Bytes reduced or gathered', 'Bps', '', [
    rateBy('lane', 'circlet_collective_bytes_total'),
    '{{worker}} {{lane}}',
  ]),
  graph('Bus bandwidth', 'Bps', '', [
    `${rateBy('algorithm', 'circlet_collective_bus_bytes_total')} / (${rateBy('algorithm', 'circlet_collective_seconds_total')} > 0)`,
    '{{worker}} {{algorithm}}',
  ]),
  graph('Waiting inside collective ops', 'percentunit', '', [
    rateBy('kind', 'circlet_collective_waiting_seconds_total'),
    '{{worker}} {{kind}}',
  ]),
  graph(
    'Skipped steps and corrupt images',
    'none',
    '',
    [ofWorker('circlet_worker_steps_refused_total'), '{{worker}} steps'],
    [ofWorker('circlet_worker_broken_images'), '{{worker}} images'],
  ),
  graph('GPU utilization', 'percentunit', '', [ofWorker('circlet_gpu_utilization_ratio'), '{{worker}}']),
  graph('GPU temperature', 'celsius', '', [ofWorker('circlet_gpu_temperature_celsius'), '{{worker}}']),
  graph('GPU power', 'watt', '', [ofWorker('circlet_gpu_power_watts'), '{{worker}}']),
];

export const DETAIL_ROWS: readonly Row[] = [
  { title: 'Is it learning?', panels: LEARNING },
  { title: 'Is it fast?', panels: SPEED },
  { title: 'Is it healthy?', panels: HEALTH, isCollapsed: true },
  { title: 'Processes and GPUs', panels: RESOURCES, isCollapsed: true },
  { title: 'Each worker', panels: EACH_WORKER, isCollapsed: true },
];
