import { type Flags, readFlags } from '../command-line.ts';
import { batchProblems, NETWORKS, type StepConfiguration } from './configuration.ts';

/** The options of `bench:step`. */
export interface StepOptions {
  readonly configuration: StepConfiguration;
  /** The intra-op threads of each side. */
  readonly threads: number;
  /** The number of timed steps of each side, in alternation. */
  readonly pairs: number;
  /** The number of classes of a class-level loss. */
  readonly classes: number;
  /** A Python that has PyTorch, or null to time only Circlet. */
  readonly peerPython: string | null;
  /** Whether the peer trains with `torch.compile`. */
  readonly peerCompile?: boolean;
  /** Prints the results as one JSON object on the last line. */
  readonly json: boolean;
}

export const USAGE: string = `Times one network's training step on a CPU, on a batch in memory, and PyTorch's in turn. Ratios are PyTorch's time over ours: above 1 is faster.
bench:recipes times whole launches, on a GPU too.

  npx nx run bench:step --depth=100 --precision=bf16 --peer-python=python3

  --net=NAME         ${NETWORKS.join(', ')}: IResNet at 112×112 with class-level
                     Circle loss, ResNet50 at 256×128 and DINOv2 ViT-S/14 at
                     224×224 with the pair-level form (default r100)
  --depth=N          the same as --net=rN
  --precision=P      fp32 or bf16 (default fp32)
  --batch-size=N     images in a step (default 8); --batch works too where Nx does not take it for its own
  --recompute=LIST   stages whose activations are computed again in the backward pass, for example 1,2
  --threads=N        threads inside an op, for both (default 2)
  --pairs=N          timed steps of each side (default 5)
  --classes=N        classes of the head (default 1000)
  --peer-python=PATH Python that can import torch; without it only our figures
  --peer-compile     the peer trains with torch.compile, which needs a C++ compiler
  --json             one JSON object as the last line
  --help             this text`;

/**
 * Parses the flags, or returns null for `--help`.
 * @throws BenchUsageError
 */
export function parseOptions(args: readonly string[]): StepOptions | null {
  const flags = readFlags(args, {
    texts: [
      'net',
      'depth',
      'precision',
      'batch',
      'batch-size',
      'threads',
      'pairs',
      'classes',
      'peer-python',
      'recompute',
    ],
    switches: ['json', 'peer-compile'],
    usage: USAGE,
  });
  if (flags === null) return null;
  if (flags.isSet('peer-compile') && !flags.isSet('peer-python'))
    flags.problems.push('--peer-compile needs --peer-python');
  const options: StepOptions = {
    configuration: configurationOf(flags),
    threads: flags.count('threads', 2),
    pairs: flags.count('pairs', 5),
    classes: flags.count('classes', 1000),
    peerPython: flags.text('peer-python') ?? null,
    peerCompile: flags.isSet('peer-compile'),
    json: flags.isSet('json'),
  };
  flags.mustBeRight();
  return options;
}

function configurationOf({ problems, text, isSet, count }: Flags): StepConfiguration {
  if (isSet('net') && isSet('depth')) {
    problems.push(`--net and --depth name the same thing; give one of them`);
  }
  const wanted = text('net') ?? `r${text('depth') ?? 100}`;
  const network = NETWORKS.find((name) => name === wanted);
  if (network === undefined) {
    problems.push(
      isSet('net')
        ? `--net must be one of ${NETWORKS.join(', ')}, got ${wanted}`
        : `--depth must be one of 18, 34, 50, 100, 200, got ${text('depth')}`,
    );
  }
  const precision = text('precision') ?? 'fp32';
  if (precision !== 'fp32' && precision !== 'bf16') {
    problems.push(`--precision must be fp32 or bf16, got ${precision}`);
  }
  const batch = count(isSet('batch') ? 'batch' : 'batch-size', 8);
  if (network !== undefined) problems.push(...batchProblems({ network, batch }));
  const stages = text('recompute')?.split(',').map(Number);
  if (stages?.every((stage) => [1, 2, 3, 4].includes(stage)) === false) {
    problems.push(`--recompute must be stages from 1 to 4, got ${text('recompute')}`);
  }
  return {
    network: network ?? 'r100',
    precision: precision === 'bf16' ? 'bf16' : 'fp32',
    batch,
    ...(stages === undefined ? {} : { recompute: stages }),
  };
}
