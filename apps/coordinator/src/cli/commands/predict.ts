import { existsSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { commandLine, readTextFile, styleFor, UsageError } from '@circlet/common';
import {
  ALGORITHMS,
  canCompress,
  type Cluster,
  MAX_PROFILE_BYTES,
  parseProfile,
  predict as predictStep,
  type Scenario,
  type StepProfile,
} from '@circlet/prediction';
import type { Command } from '../command.ts';
import { oneOf, wholeNumber } from '../../cluster/settings/parse-values.ts';
import { plannedAlgorithm } from '../../operations/planned-algorithm.ts';
import { link, rate, share } from '../quantity.ts';
import { formatPredictions } from '../output/prediction-table.ts';

/** Flags of `predict`, as text. */
export interface PredictFlags {
  readonly workers: string;
  readonly link: string;
  readonly run: string;
  readonly profile?: string;
  readonly workersPerHost: string;
  readonly localLink: string;
  readonly laneRate: string;
  readonly addRate: string;
  readonly lanes: string;
  readonly algorithm: string;
  readonly wire?: string;
  readonly powerSgd?: string;
  readonly accumulate: string;
  readonly spread?: string;
  readonly json?: boolean;
}

export const command: Command<PredictFlags> = {
  group: 'Prepare and examine',
  summary: 'Predict the step time on more workers',
  description:
    'Predicts how fast a measured step would be on more workers, and what would speed it up. It trains nothing.',
  flags: [
    { name: 'workers', value: 'LIST', help: 'Numbers of workers to predict for', default: '8,64,512,1024' },
    {
      name: 'link',
      value: 'RATE[,latency=T]',
      help: 'Network link of each host, as a line rate (25Gbps) or payload rate (3GB/s), and its latency (100us)',
      default: '25Gbps',
    },
    { name: 'run', value: 'RUN', help: 'Run whose measured steps are the basis', default: 'runs/latest' },
    { name: 'profile', value: 'FILE', help: 'Profile to use in place of a run’s profile.json' },
    { name: 'workers-per-host', value: 'N', help: 'Number of workers that share a host and its link', default: '1' },
    { name: 'local-link', value: 'RATE[,latency=T]', help: 'Link between the workers of one host', default: '6GB/s' },
    {
      name: 'algorithm',
      value: 'NAME',
      help: 'All-reduce algorithm: ring, halving-doubling, two-level, or auto for the one that a run would choose',
      default: 'auto',
    },
    { name: 'wire', value: 'fp32|bf16', help: 'Data type of gradients on the network; default: the run’s' },
    {
      name: 'power-sgd',
      value: 'RANK',
      help: 'Predict with gradients compressed by PowerSGD at this rank, for a run that was measured without it',
    },
    { name: 'accumulate', value: 'N', help: 'Micro-batches of gradient accumulation in each step', default: '1' },
    { name: 'lanes', value: 'N', help: 'Number of parallel connections that carry buckets', default: '1' },
    { name: 'lane-rate', value: 'RATE|none', help: 'Highest rate of one connection', default: '1.9GB/s' },
    { name: 'add-rate', value: 'RATE', help: 'Rate at which a worker adds gradients', default: '13GB/s' },
    {
      name: 'spread',
      value: 'SHARE',
      help: 'Relative variation of the compute time between steps; default: the run’s',
    },
    { name: 'json', help: 'Print the predictions as one JSON object' },
  ],
  examples: ['predict --run=runs/latest --workers=8,64 --link=10Gbps --workers-per-host=8'],
  run: predict,
};

/** The latency between two Node processes over ZeroMQ, measured on loopback. A local network adds little. */
const LATENCY_SECONDS = 100e-6;

/** A run stores its measured step in this file. */
const PROFILE_FILE = 'profile.json';

/** The ring all-reduce of packages/collective sends chunks of this size. */
const CHUNK_BYTES = 2 ** 21;

const MAX_PREDICTED_WORKERS = 4096;

/** Predicts how long a measured step would take with other workers and links. Returns the exit code. */
export function predict(flags: PredictFlags): Promise<number> {
  const { scenarios, profile } = scenariosOf(flags);
  const predictions = scenarios.map((each) => ({ ...predictStep(each), algorithm: each.strategy.algorithm }));
  process.stdout.write(
    flags.json === true
      ? `${JSON.stringify({ profile: { name: profile.name, measured: profile.measured }, cluster: scenarios[0]?.cluster, strategy: scenarios[0]?.strategy, predictions })}\n`
      : `${formatPredictions(scenarios, predictions, styleFor(process.stdout, process.env))}\n`,
  );
  return Promise.resolve(0);
}

/** Returns a scenario for each number in --workers, and the measured step. @throws UsageError, ProfileInvalidError */
export function scenariosOf(flags: PredictFlags): { scenarios: readonly Scenario[]; profile: StepProfile } {
  // `link`, `rate` and `share` parse a flag's text. The last argument of `link` is the default latency in seconds.
  const hosts: Omit<Cluster, 'workers'> = {
    workersPerHost: wholeNumber('--workers-per-host', flags.workersPerHost, 1, MAX_PREDICTED_WORKERS),
    link: link('--link', flags.link, LATENCY_SECONDS),
    localLink: link('--local-link', flags.localLink, 0),
    laneBytesPerSecond: flags.laneRate === 'none' ? Infinity : rate('--lane-rate', flags.laneRate),
    addBytesPerSecond: rate('--add-rate', flags.addRate),
  };
  // The profile is read after the cluster's flags, so that a mistake in those is reported first.
  const profile = readProfile(flags);
  const wire = flags.wire ?? profile.wire;
  if (wire !== 'fp32' && wire !== 'bf16') throw new UsageError(`--wire: expected fp32 or bf16, got '${wire}'`);
  const named = oneOf('--algorithm', flags.algorithm, [...ALGORITHMS, 'auto']);
  const strategy = {
    wire,
    lanes: wholeNumber('--lanes', flags.lanes, 1, 64),
    accumulation: wholeNumber('--accumulate', flags.accumulate, 1, 1024),
    chunkBytes: CHUNK_BYTES,
    ...(flags.powerSgd === undefined ? {} : { powerSGDRank: powerSGDRankOf(flags.powerSgd, profile) }),
  } as const;
  const spread = flags.spread === undefined ? profile.computeSpread : share('--spread', flags.spread);
  const scenarios = flags.workers.split(',').map((text) => {
    const workers = wholeNumber('--workers', text, 1, MAX_PREDICTED_WORKERS);
    const cluster = { ...hosts, workers };
    const algorithm = named === 'auto' ? plannedAlgorithm(profile, cluster, wire) : named;
    return { profile, strategy: { algorithm, ...strategy }, spread, cluster };
  });
  return { scenarios, profile };
}

/** Parses the rank of PowerSGD. @throws UsageError if the profile does not show what PowerSGD would send */
function powerSGDRankOf(text: string, profile: StepProfile): number {
  const rank = wholeNumber('--power-sgd', text, 1, 32);
  if (canCompress(profile)) return rank;
  throw new UsageError(
    profile.matrices === undefined
      ? `--power-sgd: the profile does not list the gradients' shapes. Measure a new one: ${commandLine('launch')} --steps=30`
      : '--power-sgd: the profile was measured with PowerSGD, so its predictions include it. Leave out the flag.',
  );
}

/** @throws UsageError where there is no profile */
function readProfile({ run, profile }: PredictFlags): StepProfile {
  const file = profile === undefined ? join(resolve(run), PROFILE_FILE) : resolve(profile);
  if (!existsSync(file) || !statSync(file).isFile()) {
    throw new UsageError(
      profile === undefined
        ? `--run: expected a run's folder with a ${PROFILE_FILE}, found none in ${run}. ` +
            `Train a few steps with two or more workers and no frozen start first: ${commandLine('launch')} --steps=30 --set=freezeBackbone.steps=0`
        : `--profile: expected a file that a run has written, found none at ${profile}`,
    );
  }
  return parseProfile(readTextFile('a step profile', file, MAX_PROFILE_BYTES), file);
}
