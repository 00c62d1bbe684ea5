import { readFlags } from '../command-line.ts';
import { batchProblems, computedHere, NETWORKS, PRECISIONS, type StepConfiguration } from '../step/configuration.ts';

/** The options of `bench:train`. */
export interface TrainOptions {
  /** One configuration for each row. Its `batch` is that of one worker. */
  readonly configurations: readonly StepConfiguration[];
  /** Whether the bf16 rows are skipped, because the CPU lacks bf16 and no precision was requested. */
  readonly leavesBf16Out: boolean;
  readonly workers: number;
  /** The rate of the link to each worker's simulated host, or null to run all workers on this host. */
  readonly linkMegabits: number | null;
  /** The intra-op threads of each worker, on both sides. */
  readonly threads: number;
  /** The GPU of each worker, as CUDA_VISIBLE_DEVICES names it. Absent: the workers use the CPU. */
  readonly gpus?: readonly string[] | undefined;
  /** The number of timed turns of each side. */
  readonly pairs: number;
  readonly classes: number;
  /** A Python that has PyTorch, or null to time only Circlet. */
  readonly peerPython: string | null;
  /** Whether the peer trains with `torch.compile`. */
  readonly peerCompile?: boolean;
  /** The file for rank 0's step profile, or null. It needs a single configuration. */
  readonly profile: string | null;
  /** Prints the results as one JSON object on the last line. */
  readonly json: boolean;
}

export const USAGE: string = `Times data-parallel training steps on this host, and PyTorch's DistributedDataParallel over Gloo in turn.
Ratios are PyTorch's time over ours: above 1 is faster.

  npx nx run bench:train --peer-python=python3     IResNet100, 2 workers with a thread each, in fp32 and, where the processor has it, bf16

  --synchronised     batch norm over the images of all workers; without a peer, whose form needs GPUs
  --keep-activations a worker runs its shards at once (batch.keepActivations); the peer is the same without it
  --shards=N         of all workers, who run them one after the other (default one for each)
  --pair-level       pair-level Circle loss for an IResNet too; without a peer
  --full             IResNet50 and ResNet50 (pair-level loss) too
  --net=NAME         ${NETWORKS.join(', ')}: that one only
  --precision=P      fp32 or bf16: that one only
  --workers=N        workers on this host (default 2)
  --link=MBITS       put each worker in a network namespace, behind a link of this rate (Linux, as root)
  --power-sgd=RANK   add a row with PowerSGD at this rank, beside DDP with its PowerSGD hook
  --threads=N        threads inside an op, of each worker (default 1)
  --batch-size=N     images of a step and worker (default 8)
  --pairs=N          turns of each side (default 5)
  --classes=N        classes of the head (default 1000)
  --peer-python=PATH Python that can import torch; without it only our figures
  --peer-compile     the peer trains with torch.compile, which needs a C++ compiler
  --profile=FILE     writes the measured step for coordinator:predict; of one network and precision
  --json             one JSON object as the last line
  --help             this text`;

const PEERLESS = [
  ['synchronised', 'PyTorch has synchronised batch norm on GPUs only'],
  ['pair-level', 'the peer has pair-level losses in reid50 only'],
  ['shards', 'the peer has one batch for each worker'],
  ['keep-activations', 'the peer is Circlet without it'],
] as const;

/**
 * Parses the flags, or returns null for `--help`.
 *
 * @param hasBf16 - Whether the CPU has bf16. Without it, only `--precision=bf16` times that precision.
 * @throws BenchUsageError
 */
export function parseOptions(args: readonly string[], hasBf16: boolean): TrainOptions | null {
  const flags = readFlags(args, {
    texts: [
      'net',
      'precision',
      'workers',
      'threads',
      'batch-size',
      'pairs',
      'classes',
      'peer-python',
      'profile',
      'shards',
      'link',
      'power-sgd',
    ],
    switches: ['full', 'json', 'synchronised', 'pair-level', 'keep-activations', 'peer-compile'],
    usage: USAGE,
  });
  if (flags === null) return null;
  const network = NETWORKS.find((name) => name === flags.text('net'));
  if (flags.isSet('net') && network === undefined) {
    flags.problems.push(`--net must be one of ${NETWORKS.join(', ')}, got ${flags.text('net')}`);
  }
  const precision = PRECISIONS.find((name) => name === flags.text('precision'));
  if (flags.isSet('precision') && precision === undefined) {
    flags.problems.push(`--precision must be fp32 or bf16, got ${flags.text('precision')}`);
  }
  const batch = flags.count('batch-size', 8);
  const networks =
    network !== undefined ? [network] : (['r100', 'r50', 'reid50'] as const).slice(0, flags.isSet('full') ? 3 : 1);
  for (const [name, why] of PEERLESS) {
    if (flags.isSet(name) && flags.isSet('peer-python')) {
      flags.problems.push(`--${name} goes without --peer-python: ${why}`);
    }
  }
  if (flags.isSet('peer-compile') && !flags.isSet('peer-python'))
    flags.problems.push('--peer-compile needs --peer-python');
  const workers = flags.count('workers', 2);
  const shards = flags.isSet('shards') ? flags.count('shards', workers) : undefined;
  if (shards !== undefined && (shards < workers || (batch * workers) % shards !== 0)) {
    flags.problems.push(
      `--shards must be at least the number of workers and divide all their images, got ${shards} for ${workers} times ${batch}`,
    );
  }
  const shape = {
    batch,
    ...(flags.isSet('synchronised') ? { batchNorm: 'synchronised' as const } : {}),
    ...(flags.isSet('pair-level') ? { pairLevel: true as const } : {}),
    ...(shards === undefined ? {} : { shards }),
    ...(flags.isSet('keep-activations') ? { keepActivations: true as const } : {}),
  };
  flags.problems.push(...networks.flatMap((name) => batchProblems({ ...shape, network: name })));
  const compressions = flags.isSet('power-sgd') ? [{}, { powerSGD: flags.count('power-sgd', 1) }] : [{}];
  const all = networks.flatMap((name) =>
    PRECISIONS.flatMap((type) => compressions.map((each) => ({ network: name, precision: type, ...shape, ...each }))),
  );
  const options: TrainOptions = {
    configurations:
      precision === undefined ? computedHere(all, hasBf16) : all.filter((each) => each.precision === precision),
    leavesBf16Out: precision === undefined && !hasBf16,
    workers,
    linkMegabits: flags.isSet('link') ? flags.count('link', 1) : null,
    threads: flags.count('threads', 1),
    pairs: flags.count('pairs', 5),
    classes: flags.count('classes', 1000),
    peerPython: flags.text('peer-python') ?? null,
    peerCompile: flags.isSet('peer-compile'),
    profile: flags.text('profile') ?? null,
    json: flags.isSet('json'),
  };
  if (options.profile !== null && options.configurations.length !== 1) {
    flags.problems.push(`--profile is of one step: name it with --net and --precision`);
  }
  flags.mustBeRight();
  return options;
}
