import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { styleFor } from '@circlet/common';
import { predict as predictStep, type Scenario, type StepProfile } from '@circlet/prediction';
import { failure, usageError } from '@circlet/testing/matchers';
import { afterAll, describe, expect, it } from 'vitest';
import { link, rate, share } from '../src/cli/quantity.ts';
import { command, predict, type PredictFlags, scenariosOf } from '../src/cli/commands/predict.ts';
import { exitCodeOf } from '../src/errors.ts';
import { formatPredictions } from '../src/cli/output/prediction-table.ts';

const folder = mkdtempSync(join(tmpdir(), 'circlet-predict-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const profile: StepProfile = {
  version: 1,
  name: 'a step',
  measured: {
    when: '2026-11-25',
    command: 'launch',
    engine: 'none',
    machine: 'none',
    workers: 2,
    threads: 1,
    steps: 30,
  },
  images: 8,
  wire: 'fp32',
  dataSeconds: 0,
  computeSeconds: 0.5,
  settleSeconds: 0.01,
  applySeconds: 0.02,
  computeSpread: 0.02,
  exchanges: [0.2, 0.3, 0.4, 0.5].map((readySeconds, index) => ({
    name: `bucket${index}`,
    kind: 'allReduce',
    lane: 'bulk',
    bytes: 25e6,
    readySeconds,
  })),
};
const run = join(folder, 'run');
mkdirSync(run);
writeFileSync(join(run, 'profile.json'), JSON.stringify(profile));

/** As the command line gives them when nothing is typed. */
const defaults = Object.fromEntries(
  command.flags.flatMap(({ name, default: value }) =>
    value === undefined ? [] : [[name.replaceAll(/-./g, (dash) => (dash[1] ?? '').toUpperCase()), value]],
  ),
) as unknown as PredictFlags;
const flags: PredictFlags = { ...defaults, run };

describe('quantities', () => {
  it.each([
    ['25Gbps', 25e9 / 8],
    ['500Mbps', 500e6 / 8],
    ['10 Gb/s', 10e9 / 8],
    ['1.5Gbit/s', 1.5e9 / 8],
  ])('%s is a line rate, of which 94 %% is payload', (text, bytes) => {
    expect(rate('--link', text)).toBeCloseTo(0.94 * bytes, 3);
  });

  it('a rate in bytes counts as payload', () => {
    expect(rate('--link', '6GB/s')).toBe(6e9);
    expect(rate('--link', '.5MB/s')).toBe(5e5);
  });

  it('a latency may follow a link', () => {
    expect(link('--link', '6GB/s', 1e-4)).toEqual({ bytesPerSecond: 6e9, latencySeconds: 1e-4 });
    expect(link('--link', '6GB/s,latency=30us', 1e-4).latencySeconds).toBeCloseTo(30e-6, 12);
    expect(link('--link', '6GB/s,latency=0s', 1e-4).latencySeconds).toBe(0);
  });

  it('parses fractions', () => {
    expect(share('--spread', '3%')).toBeCloseTo(0.03, 12);
    expect(share('--spread', '0')).toBe(0);
  });
});

describe('circlet predict', () => {
  const invalid = join(folder, 'profile.json');
  writeFileSync(invalid, '{}');

  it.each<[string, Partial<PredictFlags>, Error]>([
    ['unknown unit', { link: '25Gps' }, usageError('--link', '25Gps', 'Gbps')],
    ['no unit', { link: '25' }, usageError('--link', "'25'")],
    ['no bandwidth', { link: '0Gbps' }, usageError('--link', '0Gbps')],
    ['unknown part of a link', { link: '25Gbps,delay=1ms' }, usageError('--link', 'delay=1ms')],
    ['unknown unit of a latency', { link: '25Gbps,latency=3min' }, usageError('--link', '3min', 'us')],
    ['0 workers', { workers: '8,0' }, usageError('--workers', 0, 4096)],
    ['no workers', { workers: '' }, usageError('--workers', 4096)],
    ['hosts that are not full', { workers: '12', workersPerHost: '8' }, failure('CIRCLET_PREDICTION_SCENARIO', 12, 8)],
    ['unknown algorithm', { algorithm: 'tree' }, usageError('--algorithm', 'tree', 'two-level')],
    [
      'halving of twelve',
      { workers: '12', algorithm: 'halving-doubling' },
      failure('CIRCLET_PREDICTION_SCENARIO', 'halving', 12),
    ],
    ['unknown wire', { wire: 'fp8' }, usageError('--wire', 'fp8')],
    ['spread that is none', { spread: 'wide' }, usageError('--spread', 'wide')],
    ['run that is none', { run: join(folder, 'nowhere') }, usageError('--run', join(folder, 'nowhere'))],
    [
      'file that is none',
      { profile: join(folder, 'nowhere.json') },
      usageError('--profile', join(folder, 'nowhere.json')),
    ],
    ['file of something else', { run: folder }, failure('CIRCLET_PREDICTION_PROFILE', invalid, 'version', 'name')],
  ])('gives a clear error and exit code 2: %s', async (_what, changed, says) => {
    const attempt = async () => predict({ ...flags, ...changed });
    const error: unknown = await attempt().then(
      () => undefined,
      (thrown: unknown) => thrown,
    );
    expect(error).toEqual(says);
    expect((error as Error).message).not.toContain('\n');
    expect(exitCodeOf(error)).toBe(2);
  });

  it('prints a row and what would help for each number of workers', () => {
    const { scenarios } = scenariosOf({ ...flags, link: '1Gbps', workers: '1,8' });
    const text = formatPredictions(scenarios, scenarios.map(predictStep), styleFor({}, {}));
    expect(text).toMatch(/^ +1 .* 100 % .* computation$/m);
    expect(text).toMatch(/^ +8 .* link bandwidth$/m);
    expect(text).toMatch(/^ +1 +nothing in how the gradients are exchanged$/m);
    expect(text).toMatch(/^ +workers +speedup +efficiency +change$/m);
    expect(text).toMatch(/^ +8 +×\d+\.\d\d +[\d.]+ % +(bf16 on the wire|accumulating \d+ micro-batches)$/m);
  });

  it('prints a high speed as a whole number', () => {
    const { scenarios } = scenariosOf({ ...flags, workers: '4096' });
    const predictions = scenarios.map(predictStep);
    const speed = Math.round(predictions[0]?.imagesPerSecond ?? 0);
    expect(speed).toBeGreaterThan(1_000);
    expect(formatPredictions(scenarios, predictions, styleFor({}, {}))).toContain(` ${speed} `);
  });

  it('simulates the algorithm that a run would choose for each number of workers', () => {
    const { scenarios } = scenariosOf({
      ...flags,
      workers: '8,24,64',
      workersPerHost: '8',
      link: '100Gbps',
    });
    expect(scenarios.map(({ strategy }) => strategy.algorithm)).toEqual(['ring', 'two-level', 'two-level']);
  });

  it('applies the flags', () => {
    const { scenarios } = scenariosOf({
      ...flags,
      workers: '16',
      workersPerHost: '8',
      algorithm: 'ring',
      lanes: '2',
      wire: 'bf16',
      spread: '5%',
    });
    expect(scenarios).toMatchObject([
      {
        profile,
        spread: 0.05,
        cluster: { workers: 16, workersPerHost: 8, addBytesPerSecond: 13e9 },
        strategy: { algorithm: 'ring', wire: 'bf16', lanes: 2, accumulation: 1 },
      } satisfies { [K in keyof Scenario]?: unknown },
    ]);
  });
});
