import { readFlags } from '../command-line.ts';

export interface InputOptions {
  /** The number of image files that are loaded in each turn. */
  readonly images: number;
  /** A folder with photos to make the files from, or null for noise. */
  readonly data: string | null;
  readonly batch: number;
  /** The number of decoder processes on each side. */
  readonly processes: number;
  /** The number of timed turns of each side. */
  readonly pairs: number;
  /** A Python that has PyTorch and Pillow, or null to time only Circlet. */
  readonly peerPython: string | null;
  /** Prints the results as one JSON object on the last line. */
  readonly json: boolean;
}

export const USAGE: string = `Times reading, decoding and augmenting JPEG files of 112×112, and PyTorch's DataLoader with Pillow in turn.
Neither side caches pixels. Ratios are PyTorch's time over ours: above 1 is faster.

  npx nx run bench:input --peer-python=python3

  --data=FOLDER      makes the files from these photos, such as face crops (default: blurred noise)
  --images=N         images in a turn (default 2048)
  --batch-size=N     images in a batch (default 64)
  --processes=N      decoding processes of each side (default 2)
  --pairs=N          turns of each side (default 5)
  --peer-python=PATH Python that can import torch and PIL; without it only our figures
  --json             one JSON object as the last line
  --help             this text`;

/**
 * Parses the flags, or returns null for `--help`.
 * @throws BenchUsageError
 */
export function parseOptions(args: readonly string[]): InputOptions | null {
  const flags = readFlags(args, {
    texts: ['data', 'images', 'batch-size', 'processes', 'pairs', 'peer-python'],
    switches: ['json'],
    usage: USAGE,
  });
  if (flags === null) return null;
  const options: InputOptions = {
    images: flags.count('images', 2048),
    data: flags.text('data') ?? null,
    batch: flags.count('batch-size', 64),
    processes: flags.count('processes', 2),
    pairs: flags.count('pairs', 5),
    peerPython: flags.text('peer-python') ?? null,
    json: flags.isSet('json'),
  };
  if (options.images % options.batch !== 0) {
    flags.problems.push(`--images must be a multiple of --batch-size ${options.batch}, got ${options.images}`);
  }
  flags.mustBeRight();
  return options;
}
