import { SIMILARITY_QUANTILES, STEP_PHASES } from '@circlet/protocol';
import { STRANGER_REASONS } from '@circlet/security';
import { describe, expect, it } from 'vitest';
import { parseGpuReadings } from '../src/telemetry/gpu-metrics.ts';
import { workerMetrics } from '../src/telemetry/metrics.ts';
import { metricsSummary } from '../src/telemetry/metrics-summary.ts';
import { totalsOf } from '../src/telemetry/send-totals.ts';
import { quantilesOf } from '../src/telemetry/step-reports.ts';

describe('quantiles of similarities', () => {
  it('interpolate linearly over the pairs of all anchors', () => {
    const anchors = [
      { positive: [0.5], negative: [-0.2, 0.1, 0.4] },
      { positive: [0.9], negative: [0] },
    ];
    expect(SIMILARITY_QUANTILES).toEqual([0.05, 0.25, 0.5, 0.75, 0.95]);
    const expected = [0.52, 0.6, 0.7, 0.8, 0.88];
    quantilesOf(anchors, 'positive').forEach((value, index) => expect(value).toBeCloseTo(expected[index] ?? NaN, 10));
    // −0.2, 0, 0.1, 0.4: the median is half-way between the two in the middle.
    expect(quantilesOf(anchors, 'negative')[2]).toBeCloseTo(0.05, 10);
  });

  it('are empty without a sample or without pairs', () => {
    expect(quantilesOf(null, 'positive')).toEqual([]);
    expect(quantilesOf([{ positive: [], negative: [1] }], 'positive')).toEqual([]);
  });
});

describe('parseGpuReadings', () => {
  it('converts to base units, and gives null for unsupported values', () => {
    expect(parseGpuReadings('0, 97, 40536, 81559, 61, 412.10\n1, [N/A], 3, 81559, [Not Supported], [N/A]\n')).toEqual([
      {
        index: '0',
        utilization: 0.97,
        usedBytes: 40536 * 2 ** 20,
        totalBytes: 81559 * 2 ** 20,
        celsius: 61,
        watts: 412.1,
      },
      {
        index: '1',
        utilization: null,
        usedBytes: 3 * 2 ** 20,
        totalBytes: 81559 * 2 ** 20,
        celsius: null,
        watts: null,
      },
    ]);
    expect(parseGpuReadings('No devices were found\n')).toEqual([]);
  });
});

describe('the totals that a worker sends', () => {
  it("use the coordinator's metric names, and label receive waits with both ranks", async () => {
    const metrics = workerMetrics();
    metrics.setRun('run-1');
    metrics.setRank(2, 1);
    metrics.step({
      seconds: { 'waiting for data': 0.5, gradients: 2 },
      waitedSeconds: 0.375,
      allReduceSeconds: 1,
      hiddenSeconds: 0.75,
      loss: 1,
      learningRate: 0.1,
      images: 8,
      skipped: 3,
      flops: 1e9,
    });
    const report = { name: 'bucket0', lane: 'bulk', algorithm: 'ring', bytes: 4000, busBytes: 6000 } as const;
    metrics.collective({ ...report, beginMs: 0, endMs: 500 });
    const wait = { name: 'bucket0', lane: 'bulk', beginMs: 0 } as const;
    metrics.wait({ ...wait, kind: 'receive', peer: 1, endMs: 250 });
    metrics.wait({ ...wait, kind: 'send', peer: 0, endMs: 125 });
    // Once another has gone, it has the rank of the one that it waited for.
    metrics.setRank(1, 2);
    metrics.setGpus(parseGpuReadings('0, 50, 1, 2, 60, 100\n'));

    const told = new Map(
      (await totalsOf(metrics)).map(({ metric, labels, value }) => [`${metric} ${labels.join(' ')}`, value]),
    );
    expect(told.get('circlet_workers_phase_seconds_total gradients')).toBe(2);
    expect(told.get('circlet_workers_waiting_seconds_total data')).toBe(0.5);
    expect(told.get('circlet_workers_waiting_seconds_total workers')).toBe(0.375);
    expect(told.get('circlet_workers_all_reduce_seconds_total exposed')).toBe(0.25);
    expect(told.get('circlet_workers_collective_bus_bytes_total ring')).toBe(6000);
    expect(told.get('circlet_workers_collective_seconds_total ring')).toBe(0.5);
    expect(told.get('circlet_workers_flops_total ')).toBe(1e9);
    expect(told.get('circlet_workers_broken_images ')).toBe(3);
    expect(told.get('circlet_workers_gpu_utilization_ratio ')).toBe(0.5);
    expect(told.get('circlet_workers_resident_bytes ')).toBeGreaterThan(2 ** 20);
    expect([...told].filter(([name]) => name.startsWith('circlet_workers_edge'))).toEqual([
      ['circlet_workers_edge_waiting_seconds_total 1 2', 0.25],
    ]);
    const page = await metrics.registry.metrics();
    expect(page).toContain('circlet_worker_flops_total{run="run-1",rank="1"} 1000000000');
    expect(page).toContain('circlet_collective_waiting_seconds_total{kind="send",peer="0",rank="2",run="run-1"} 0.125');
  });
});

it('has a summary of under 100 series, however many buckets, peers and ranks a worker has had', async () => {
  const metrics = workerMetrics();
  metrics.setRun('a "run"');
  const seconds = Object.fromEntries(STEP_PHASES.map((phase) => [phase, 1]));
  const times = { waitedSeconds: 0, allReduceSeconds: 1, hiddenSeconds: 0 };
  metrics.step({ seconds, ...times, loss: Infinity, learningRate: 0.1, images: 8, skipped: 0, flops: 1 });
  STRANGER_REASONS.forEach(metrics.countRejection);
  for (const outcome of ['saved', 'failed', 'left out'] as const) metrics.checkpoint(outcome, 1);
  metrics.setGpus(parseGpuReadings('0, 97, 40536, 81559, 61, 412.10'));
  for (let index = 0; index < 60; index++) {
    metrics.setRank(index, index);
    const op = { name: `bucket${index}`, lane: index % 2 === 0 ? 'bulk' : 'urgent', beginMs: 0, endMs: 1_000 } as const;
    metrics.collective({ ...op, algorithm: `algorithm ${index % 12}` as 'ring', bytes: 10, busBytes: 1 });
    for (const kind of ['receive', 'send', 'everybody'] as const) metrics.wait({ ...op, kind, peer: index });
  }
  const series = (await metricsSummary(metrics)).split('\n').filter((line) => /^\w/.test(line));
  expect(series.length).toBeLessThan(100);
  const run = 'run="a \\"run\\""';
  expect(series).toEqual(
    expect.arrayContaining([
      `circlet_collective_waiting_seconds_total{kind="send",${run}} 60`,
      `circlet_collective_bytes_total{lane="bulk",${run}} 300`,
      `circlet_collective_duration_seconds_count{lane="bulk",${run}} 30`,
      `circlet_gpu_temperature_celsius{gpu="0",${run}} 61`,
      `circlet_worker_loss{${run}} Inf`,
      `circlet_worker_rank{${run}} 59`,
    ]),
  );
});

it("has the process's CPU time in its summary", async () => {
  const used = () => (process.cpuUsage().user + process.cpuUsage().system) / 1e6;
  const metrics = workerMetrics();
  for (let scrape = 0; scrape < 2; scrape++) {
    const before = used();
    const scraped = Number(/^process_cpu_seconds_total\S* (\S+)/m.exec(await metricsSummary(metrics))?.[1]);
    expect(scraped).toBeGreaterThanOrEqual(before);
    expect(scraped).toBeLessThanOrEqual(used());
  }
});

it('drops the readings of a GPU that no longer answers', async () => {
  const metrics = workerMetrics();
  metrics.setGpus(parseGpuReadings('0, 97, 40536, 81559, 61, 412.10'));
  metrics.setGpus([]);
  expect(await metricsSummary(metrics)).not.toMatch(/^circlet_gpu/m);
});
