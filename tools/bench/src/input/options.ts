import { readFlags } from '../command-line.ts';

export interface InputOptions {
  /** A built-in recipe's name, or a file. */
  readonly recipe: string;
  /** Times the images of an evaluation, which are not augmented. */
  readonly isEvaluation: boolean;
  /** The number of image files that are loaded in each turn. */
  readonly images: number;
  /** A folder with photos, or null for noise of `size`. */
  readonly data: string | null;
  readonly size: { readonly width: number; readonly height: number };
  readonly batch: number;
  /** The number of decoder processes on each side. */
  readonly processes: number;
  /** The number of timed turns of each side. */
  readonly pairs: number;
  /** A Python that has torchvision, or null to time only Circlet. */
  readonly peerPython: string | null;
  /** Prints the results as one JSON object on the last line. */
  readonly json: boolean;
}

export const USAGE: string = `Times a recipe's reading, decoding, resizing and augmenting, and PyTorch's DataLoader with torchvision in turn.
Neither side caches pixels. Ratios are PyTorch's time over ours: above 1 is faster.

  npx nx run bench:input --recipe=retrieval --peer-python=python3

  --recipe=NAME      a built-in recipe or a file (default retrieval)
  --evaluation       loads the images as an evaluation does
  --data=FOLDER      loads these JPEG or PNG files (default: JPEG files of blurred noise)
  --size=W,H         the size of the noise (default 500,375)
  --images=N         images in a turn (default 2048)
  --batch-size=N     images in a batch (default 64)
  --processes=N      decoding processes of each side (default 2)
  --pairs=N          turns of each side (default 5)
  --peer-python=PATH Python that can import torchvision; without it only our figures
  --json             one JSON object as the last line
  --help             this text`;

/**
 * Parses the flags, or returns null for `--help`.
 * @throws BenchUsageError
 */
export function parseOptions(args: readonly string[]): InputOptions | null {
  const flags = readFlags(args, {
    texts: ['recipe', 'data', 'size', 'images', 'batch-size', 'processes', 'pairs', 'peer-python'],
    switches: ['evaluation', 'json'],
    usage: USAGE,
  });
  if (flags === null) return null;
  const [width = 0, height = width] = flags.counts('size', [500, 375]);
  const options: InputOptions = {
    recipe: flags.text('recipe') ?? 'retrieval',
    isEvaluation: flags.isSet('evaluation'),
    size: { width, height },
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
