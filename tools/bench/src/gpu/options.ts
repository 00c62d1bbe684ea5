import { readFlags } from '../command-line.ts';

export interface GpuOptions {
  /** Count the bytes that a step's kernels read and write, on the null GPU and in PyTorch. */
  readonly bytes: boolean;
  /** Measure the scaling with this many CPU workers. If it is null, the GPUs are used. */
  readonly cpuWorkers: number | null;
  /** The number of timed steps. Circlet and PyTorch take turns. */
  readonly pairs: number;
  readonly threads: number;
  readonly classes: number;
  /** A Python that has PyTorch for CUDA. If it is null, only Circlet is timed. */
  readonly peerPython: string | null;
  readonly json: boolean;
}

export const USAGE: string = `Times training steps on one GPU and on all visible GPUs, beside PyTorch's DistributedDataParallel over NCCL.
bench:recipes compares the speed on one GPU.

  npx nx run bench:gpu --peer-python=python3

  --bytes            count the bytes that the kernels of a face-r100 step move; this needs no GPU, nor a torch with CUDA
  --cpu-workers=N    compare N CPU workers instead, with a small network and Gloo; this needs no GPU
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
    switches: ['bytes', 'json'],
    usage: USAGE,
  });
  if (flags === null) return null;
  const options: GpuOptions = {
    bytes: flags.isSet('bytes'),
    cpuWorkers: flags.isSet('cpu-workers') ? flags.count('cpu-workers', 2) : null,
    pairs: flags.count('pairs', 20),
    threads: flags.count('threads', 2),
    classes: flags.count('classes', 1000),
    peerPython: flags.text('peer-python') ?? null,
    json: flags.isSet('json'),
  };
  flags.mustBeRight();
  return options;
}
