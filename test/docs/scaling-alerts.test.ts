import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { waitDetector } from '../../apps/coordinator/src/cluster/health/step-time/large-waits.ts';
import { temporaryPlace } from '../e2e/support/place.ts';
import { DEPLOY, hasPrometheus } from '../e2e/support/prometheus.ts';
import { root } from './support/markdown.ts';

const guide = readFileSync(join(root, 'docs/scale/scaling.md'), 'utf8');
const details = readFileSync(join(root, 'tools/bench/src/scale/README.md'), 'utf8');
const rowsIn = (text: string) => (/(^\|.*\n)+/m.exec(text)?.[0] ?? '').trim().split('\n').slice(2);
const cellsOf = (row: string) => row.split('|').slice(1).map(Number) as [number, number, number, number];

/** Each run has a number of workers, the share of a step that it waits for the network, and its GPU's time in ms. */
const PREDICTED = rowsIn(guide).flatMap((row) =>
  [...row.matchAll(/\((0\.\d+)\)/g)].map(
    ([, efficiency], column) => [cellsOf(row)[0], 1 - Number(efficiency), column === 1 ? 74 : 37] as const,
  ),
);
const LIMITS = [
  [2, 0.25],
  [8, 0.375],
  [16, 0.5],
  [64, 0.75],
  [512, 0.75],
] as const;
const trafficRows = rowsIn(details.slice(details.indexOf('## Counted network traffic'))).map(cellsOf);
/** Returns the share of a step in which a node's link carries the traffic that the guide has counted. */
function loadOf(workers: number, gigabits: number, stepMs: number): number {
  const megabytes = trafficRows
    .find(([gpus]) => gpus === workers)!
    .slice(2)
    .reduce((sum, part) => sum + part);
  return (8 * megabytes) / gigabits / stepMs;
}
/** The simulator gives these steps, in ms, for a link of 10 Gb/s and a GPU that computes for 148 ms. */
const SLOW_LINK = [
  [32, 257],
  [64, 303],
  [128, 353],
] as const;
const RUNS = [
  ...PREDICTED.map(([workers, share, ms]) => ({
    workers,
    share,
    backlog: loadOf(workers, 100, ms / (1 - share)),
    isSlow: false,
  })),
  ...SLOW_LINK.map(([workers, ms]) => ({
    workers,
    share: 1 - 148 / ms,
    backlog: loadOf(workers, 10, ms),
    isSlow: true,
  })),
  ...[-0.01, 0.01].flatMap((by) => [
    ...LIMITS.map(([workers, limit]) => ({ workers, share: limit + by, backlog: 0, isSlow: by > 0 })),
    { workers: 512, share: 0.25 + by, backlog: 0.9, isSlow: by > 0 },
    { workers: 512, share: 0.5, backlog: 0.4 + by, isSlow: by > 0 },
  ]),
];

it('the log warns of a slow link, and of no run that the scaling guide predicts', () => {
  expect(PREDICTED.filter(([workers, share]) => workers > 1 && share > 0)).toHaveLength(9);
  const judged = RUNS.map(({ workers, share, backlog }) => {
    const detect = waitDetector('network');
    const round = { steps: 50, computing: 10 * (1 - share), images: 0, network: 10 * share, slowerWorker: 0 };
    return { workers, share, backlog, isSlow: [1, 2, 3].some(() => detect(round, workers, backlog) !== null) };
  });
  expect(judged).toEqual(RUNS);
});

it.skipIf(!hasPrometheus)('the alerts judge those runs alike, and fire for storage that stalls in bursts', () => {
  const part = (name: string, values: string) => ({
    series: `circlet_step_time_seconds_total{run="r", instance="i", part="${name}"}`,
    values,
  });
  const fires = (...names: string[]) => [
    {
      expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
      eval_time: '9m',
      exp_samples: names.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
    },
  ];
  const runs = RUNS.map(({ workers, share, backlog, isSlow }) => ({
    name: `${workers} workers that wait for ${share} of a step`,
    interval: '1m',
    input_series: [
      part('computing', `0+${60 * (1 - share)}x10`),
      part('network', `0+${60 * share}x10`),
      { series: 'circlet_workers{run="r", instance="i"}', values: `${workers}x10` },
      { series: 'circlet_link_backlog_ratio{run="r", instance="i"}', values: `${backlog}x10` },
    ],
    promql_expr_test: isSlow ? fires('CircletNetworkTooSlow') : fires(),
  }));
  const inTurn = (first: number) => Array.from({ length: 40 }, (_, at) => 15 * ((at + first) >> 1)).join(' ');
  const bursts = {
    interval: '15s',
    input_series: [part('computing', inTurn(0)), part('images', inTurn(1))],
    promql_expr_test: fires('CircletInputTooSlow'),
  };
  using place = temporaryPlace();
  const file = join(place.path, 'test.json');
  writeFileSync(file, JSON.stringify({ rule_files: [join(DEPLOY, 'rules/circlet.yml')], tests: [...runs, bursts] }));
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' });
  expect(status, stdout + stderr).toBe(0);
});
