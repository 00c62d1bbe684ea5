import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { MeasuredStep } from '@circlet/prediction';
import { gpuEnvironment } from '@circlet/tensorflow/hardware';
import { startLineProcess } from '../line-process.ts';
import { LINK_NAME, type LinkedHosts } from '../links/linked-hosts.ts';
import { type RankPlace, startRanks } from '../rank-processes.ts';
import type { RankAccount } from '../rank-steps.ts';
import type { StepConfiguration } from '../step/configuration.ts';
import { firstWeights } from '../step/first-weights.ts';
import type { TrainOptions } from './options.ts';

/** The task that a rank receives once all ranks have bound their sockets. */
export interface RankTask extends RankPlace {
  readonly configuration: StepConfiguration;
  readonly threads: number;
  readonly classes: number;
  readonly onGpu: boolean;
}

/** One rank's report of a step. */
export interface RankStep extends RankAccount {
  /** The norm of the all-reduced gradient. */
  readonly gradientNorm: number;
  /**
   * The all-reduce's time, and the part that overlapped the backward pass. Both are 0 for PyTorch, which does not
   * report them.
   */
  readonly allReduceSeconds: number;
  readonly hiddenSeconds: number;
  /** The timings for a step profile, which only Circlet reports. */
  readonly measured?: MeasuredStep;
}

/** The processes of one side, which are idle between their steps. */
export interface TrainTeam extends AsyncDisposable {
  readonly version: string;
  /** The time from the start of the processes until they were ready for their first step. */
  readonly startSeconds: number;
  /** Runs one step on all ranks and returns their reports. */
  step(): Promise<readonly RankStep[]>;
}

export interface OurTeam extends TrainTeam {
  /** Throws if the weights differ between two ranks. */
  mustHaveEqualReplicas(): Promise<void>;
}

type Sizes = Pick<TrainOptions, 'workers' | 'threads' | 'classes' | 'gpus' | 'peerCompile'>;

/** Starts Circlet's ranks, each on its simulated host, or all on this host if `hosts` is null. */
export async function startOurs(
  configuration: StepConfiguration,
  { workers, threads, classes, gpus }: Sizes,
  hosts: LinkedHosts | null = null,
): Promise<OurTeam> {
  const task = { configuration, threads, classes, onGpu: gpus !== undefined } satisfies Omit<RankTask, keyof RankPlace>;
  const environments = Array.from({ length: workers }, (_, rank) => gpuEnvironment(gpus?.[rank]));
  const beginMs = performance.now();
  const ranks = await startRanks(new URL('./rank.js', import.meta.url), workers, task, hosts, environments);
  return {
    version: String(ranks.ready[0]?.['version']),
    startSeconds: (performance.now() - beginMs) / 1000,
    step: async () => (await ranks.ask('step')) as unknown as RankStep[],
    mustHaveEqualReplicas: () => ranks.mustHaveEqualReplicas(),
    [Symbol.asyncDispose]: () => ranks[Symbol.asyncDispose](),
  };
}

/** Starts peers/torch_step.py once for each rank. */
export async function startPeers(
  python: string,
  configuration: StepConfiguration,
  { workers, threads, classes, gpus, peerCompile }: Sizes,
  hosts: LinkedHosts | null = null,
): Promise<TrainTeam> {
  const { network, batch, precision } = configuration;
  await using weights = await firstWeights({ configuration, classes });
  const script = fileURLToPath(new URL('../../peers/torch_step.py', import.meta.url));
  const directory = await mkdtemp(join(tmpdir(), 'circlet-bench-'));
  const options = {
    net: network,
    batch,
    precision,
    threads,
    classes,
    size: workers,
    device: gpus === undefined ? 'cpu' : 'cuda',
    'power-sgd': configuration.powerSGD ?? 0,
  };
  const values = { ...options, weights: weights.folder, store: join(directory, 'store') };
  const loopback = process.platform === 'darwin' ? 'lo0' : 'lo';
  // By default Gloo would use the interface that the host name resolves to.
  const link = hosts === null ? loopback : LINK_NAME;
  // Every rank sees all GPUs, as under torchrun, so that NCCL can copy between them.
  const environment = { GLOO_SOCKET_IFNAME: link, NCCL_SOCKET_IFNAME: link, ...gpuEnvironment(gpus?.join(',')) };
  const beginMs = performance.now();
  const ranks = Array.from({ length: workers }, (_, rank) => {
    const own = [script, ...Object.entries({ ...values, rank }).map(([name, value]) => `--${name}=${value}`)];
    if (peerCompile === true) own.push('--compile');
    const [command, ...args] = hosts?.on(rank, python, own) ?? [python, ...own];
    return startLineProcess(`the peer's rank ${rank}`, command, args, environment);
  });
  const answers = () => Promise.all(ranks.map((rank) => rank.next()));
  const [first] = await answers();
  return {
    version: String(first?.['version']),
    startSeconds: (performance.now() - beginMs) / 1000,
    async step() {
      ranks.forEach((rank) => rank.send('step'));
      return (await answers()).map(({ seconds, loss, gradientNorm, peakBytes }) => ({
        seconds: Number(seconds),
        loss: Number(loss),
        gradientNorm: Number(gradientNorm),
        peakBytes: Number(peakBytes),
        allReduceSeconds: 0,
        hiddenSeconds: 0,
      }));
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(ranks.map((rank) => rank[Symbol.asyncDispose]()));
      await rm(directory, { recursive: true, force: true });
    },
  };
}
