import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Prediction } from '@circlet/prediction';
import { type LinkedHosts, startLinkedHosts } from '../links/linked-hosts.ts';
import { assertSameLoss, slowest } from '../rank-steps.ts';
import { columns, median } from '../report.ts';
import { nameOf } from '../step/configuration.ts';
import { WARM_UP_STEPS } from '../step/training-step.ts';
import { type RankStep, startOurs } from '../train/teams.ts';
import { writeProfile } from '../train/write-profile.ts';
import type { PredictionBenchOptions } from './options.ts';

/** The measured step time of the slowest rank at one link rate, beside the prediction. */
export interface PredictedRow {
  readonly workers: number;
  readonly megabits: number;
  readonly secondsPerStep: number;
  readonly predictedSeconds: number;
  /** The prediction's relative error. A negative one is too optimistic. */
  readonly error: number;
}

export interface PredictionReport {
  readonly rows: readonly PredictedRow[];
  /** The largest absolute error of any row. */
  readonly worst: number;
}

const COORDINATOR = join(import.meta.dirname, '../../../../apps/coordinator/dist/main.js');

/** Trains, predicts, and prints rows as they come. */
export async function timePredictions(options: PredictionBenchOptions): Promise<PredictionReport> {
  const { configuration, threads } = options;
  const rows: PredictedRow[] = [];
  const folder = await mkdtemp(join(tmpdir(), 'circlet-bench-'));
  try {
    for (const workers of options.workers) {
      const sizes = { ...options, workers };
      const profile = join(folder, `${workers}.json`);
      // The profile is taken with the same number of ranks on the same cores, so that only the links differ.
      const here = await timeSteps(sizes, null);
      writeProfile(profile, here.turns, configuration, sizes, here.version);
      const alone = secondsOf(here.turns).toFixed(3);
      console.log(
        `${nameOf(configuration)}, ${workers} workers, ${threads} threads each; ${alone} s a step on one host`,
      );
      console.log(`${'link'.padEnd(16)}  measured predicted     error`);
      await using hosts = await startLinkedHosts(workers);
      for (const megabits of options.rates) {
        await hosts.limit(megabits);
        const { turns } = await timeSteps(sizes, hosts);
        const row = rowOf(workers, megabits, secondsOf(turns), await predicted(profile, workers, megabits));
        rows.push(row);
        console.log(tableRow(row));
      }
    }
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
  return { rows, worst: Math.max(...rows.map(({ error }) => Math.abs(error))) };
}

export function rowOf(
  workers: number,
  megabits: number,
  secondsPerStep: number,
  predictedSeconds: number,
): PredictedRow {
  const error = predictedSeconds / secondsPerStep - 1;
  return { workers, megabits, secondsPerStep, predictedSeconds, error };
}

export function tableRow({ megabits, secondsPerStep, predictedSeconds, error }: PredictedRow): string {
  const share = `${error > 0 ? '+' : ''}${(100 * error).toFixed(1)} %`;
  return `${`${megabits} Mb/s`.padEnd(16)}${columns([secondsPerStep, predictedSeconds])}${share.padStart(10)}`;
}

/**
 * Times the steps with a new process group, because a group plans its all-reduce from the bandwidth that it measures.
 */
async function timeSteps(
  options: Omit<PredictionBenchOptions, 'workers'> & { readonly workers: number },
  hosts: LinkedHosts | null,
): Promise<{ readonly turns: readonly (readonly RankStep[])[]; readonly version: string }> {
  await using ranks = await startOurs(options.configuration, options, hosts);
  for (let step = 0; step < WARM_UP_STEPS; step++) await ranks.step();
  const turns: (readonly RankStep[])[] = [];
  while (turns.length < options.steps) {
    const step = await ranks.step();
    assertSameLoss(step);
    turns.push(step);
  }
  await ranks.mustHaveEqualReplicas();
  return { turns, version: ranks.version };
}

function secondsOf(turns: readonly (readonly RankStep[])[]): number {
  return median(turns.map((ranks) => slowest(ranks) ?? NaN));
}

/** Returns the step time that `circlet predict` gives with its default settings. */
async function predicted(profile: string, workers: number, megabits: number): Promise<number> {
  const flags = [`--profile=${profile}`, `--workers=${workers}`, `--link=${megabits}Mbps`, '--json'];
  const { stdout } = await promisify(execFile)(process.execPath, [COORDINATOR, 'predict', ...flags]);
  const { predictions } = JSON.parse(stdout) as { readonly predictions: readonly Prediction[] };
  return predictions[0]?.stepSeconds ?? NaN;
}
