import { type Flags, readFlags } from '../command-line.ts';
import { batchProblems, EMBED_BATCH, type Mode, NETWORKS, type StepConfiguration } from './configuration.ts';

/** The options of `bench:step` and `bench:embed`. */
export interface StepOptions {
  readonly mode: Mode;
  /** The only configuration to time, or null for a table. */
  readonly single: StepConfiguration | null;
  /** Times the full table instead of the ten-minute one. */
  readonly full: boolean;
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
  /** Whether the peer compiles its network with OpenVINO. It needs one configuration and `--mode=embed`. */
  readonly openvino: boolean;
  /** Prints the results as one JSON object on the last line. */
  readonly json: boolean;
}

export const USAGE: string = `Times training steps with Circle loss, or evaluation, and PyTorch's in turn. Ratios are PyTorch's time over ours: above 1 is faster.

  npx nx run bench:step --peer-python=python3                     a table: five networks, in fp32 and, where the processor has it, bf16
  npx nx run bench:step --depth=100 --precision=bf16 --peer-python=python3     one row, pair by pair
  npx nx run bench:embed --peer-python=python3                    evaluation: embeddings of 32 images

  --mode=MODE        train or embed (default train); bench:embed is bench:step with --mode=embed
  --full             the whole table: batches of 8 and 32, six networks (hours on two cores)
  --net=NAME         ${NETWORKS.join(', ')}: IResNet at 112×112 with class-level
                     Circle loss, ResNet50 at 256×128 and DINOv2 ViT-S/14 at
                     224×224 with the pair-level form (default r100)
  --depth=N          the same as --net=rN
  --precision=P      fp32 or bf16 (default fp32)
  --batch-size=N     images in a step (default 8; ${EMBED_BATCH}, or a multiple, to embed); --batch works too where Nx does not take it for its own
  --recompute=LIST   stages of one row whose activations are computed again in the backward pass, for example 1,2
  --threads=N        threads inside an op, for both (default 2)
  --pairs=N          timed steps of each side (default 5)
  --classes=N        classes of the head (default 1000)
  --peer-python=PATH Python that can import torch; without it only our figures
  --peer-compile     the peer trains with torch.compile, which needs a C++ compiler
  --openvino         with --mode=embed and --net, the peer runs in OpenVINO, which that Python must have
  --json             one JSON object as the last line
  --help             this text`;

/**
 * Parses the flags, or returns null for `--help`.
 * @throws BenchUsageError
 */
export function parseOptions(args: readonly string[]): StepOptions | null {
  const flags = readFlags(args, {
    texts: [
      'mode',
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
    switches: ['full', 'json', 'openvino', 'peer-compile'],
    usage: USAGE,
  });
  if (flags === null) return null;
  const mode = flags.text('mode') ?? 'train';
  if (mode !== 'train' && mode !== 'embed') flags.problems.push(`--mode must be train or embed, got ${mode}`);
  const single = singleConfiguration(flags, mode === 'embed' ? 'embed' : 'train');
  if (single !== null && flags.isSet('full')) {
    flags.problems.push('--full is for the table; leave out --net, --depth, --precision, --batch-size and --recompute');
  }
  if (flags.isSet('openvino') && (mode !== 'embed' || single === null || !flags.isSet('peer-python'))) {
    flags.problems.push('--openvino needs --mode=embed, --net and --peer-python');
  }
  if (flags.isSet('peer-compile') && (mode === 'embed' || !flags.isSet('peer-python'))) {
    flags.problems.push('--peer-compile needs --peer-python and --mode=train');
  }
  const options: StepOptions = {
    mode: mode === 'embed' ? 'embed' : 'train',
    single,
    full: flags.isSet('full'),
    threads: flags.count('threads', 2),
    pairs: flags.count('pairs', 5),
    classes: flags.count('classes', 1000),
    peerPython: flags.text('peer-python') ?? null,
    peerCompile: flags.isSet('peer-compile'),
    openvino: flags.isSet('openvino'),
    json: flags.isSet('json'),
  };
  flags.mustBeRight();
  return options;
}

/** Returns the one configuration that the flags describe, or null if they name none. */
function singleConfiguration({ problems, text, isSet, count }: Flags, mode: Mode): StepConfiguration | null {
  if (!['net', 'depth', 'precision', 'batch', 'batch-size', 'recompute'].some(isSet)) return null;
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
  const batch = count(isSet('batch') ? 'batch' : 'batch-size', mode === 'embed' ? EMBED_BATCH : 8);
  if (network !== undefined) problems.push(...batchProblems({ network, batch }, mode));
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
