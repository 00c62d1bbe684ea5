import { readFlags } from '../command-line.ts';

export interface GpuOptions {
  /** Count the bytes that a step's kernels read and write, on the null GPU and in PyTorch. */
  readonly bytes: boolean;
  /** Measure only the scaling, with this many CPU workers. If it is null, the GPUs are used. */
  readonly cpuWorkers: number | null;
  readonly full: boolean;
  /** The number of timed steps. Circlet and PyTorch take turns. */
  readonly pairs: number;
  readonly threads: number;
  readonly classes: number;
  /** A Python that has PyTorch for CUDA. If it is null, only Circlet is timed. */
  readonly peerPython: string | null;
  readonly json: boolean;
}

export const USAGE: string = `Times training steps on one GPU and on all visible GPUs, beside PyTorch's DistributedDataParallel over NCCL.
It then times copies to one GPU and back, and steps of several sizes on it.
Ratios are PyTorch's time over ours: above 1 is faster.

  npx nx run bench:gpu --peer-python=python3

  --bytes            count the bytes that the kernels of a face-r100 step move; this needs no GPU, nor a torch with CUDA
  --cpu-workers=N    run only the scaling comparison, with N CPU workers, a small network and Gloo; this needs no GPU
  --full             five networks (default: IResNet100 and ResNet50), at batches of 8, 32 and 128, in fp32 and bf16
  --pairs=N          timed steps of each side (default 20)
  --threads=N        threads inside an op that runs on the host (default 2)
  --classes=N        classes of the head (default 1000)
  --peer-python=PATH Python whose torch has CUDA; without it only our figures
  --json             one JSON object as the last line
  --help             this text`;

/**
 * Returns null if the user asked for help.
 * @throws BenchUsageError
 */
export function parseOptions(args: readonly string[]): GpuOptions | null {
  const flags = readFlags(args, {
    texts: ['cpu-workers', 'pairs', 'threads', 'classes', 'peer-python'],
    switches: ['bytes', 'full', 'json'],
    usage: USAGE,
  });
  if (flags === null) return null;
  const options: GpuOptions = {
    bytes: flags.isSet('bytes'),
    cpuWorkers: flags.isSet('cpu-workers') ? flags.count('cpu-workers', 2) : null,
    full: flags.isSet('full'),
    pairs: flags.count('pairs', 20),
    threads: flags.count('threads', 2),
    classes: flags.count('classes', 1000),
    peerPython: flags.text('peer-python') ?? null,
    json: flags.isSet('json'),
  };
  flags.mustBeRight();
  return options;
}
