import { readFlags } from '../command-line.ts';

export interface PairsOptions {
  /** The global batch sizes to time. */
  readonly batches: readonly number[];
  readonly workers: readonly number[];
  /** The dimension of the embeddings. */
  readonly dimension: number;
  /** The number of timed turns of each variant. */
  readonly turns: number;
  /** Prints the results as one JSON object on the last line. */
  readonly json: boolean;
}

export const USAGE: string = `Times the pair-level Circle loss of large global batches (gather, loss, gradient; no network), with a thread for each worker:
each with the pairs of its own anchors (batch.shardAnchors), and in turn each with all pairs. Above 1, own anchors are faster.

  npx nx run bench:pairs

  --batch-sizes=LIST samples of a step, over all workers (default 512,1024,4096)
  --workers=LIST     workers on this host (default 2,4)
  --dimension=N      of embeddings (default 512)
  --turns=N          of each way (default 5)
  --json             one JSON object as the last line
  --help             this text`;

/**
 * Parses the flags, or returns null for `--help`.
 * @throws BenchUsageError
 */
export function parseOptions(args: readonly string[]): PairsOptions | null {
  const texts = ['batch-sizes', 'workers', 'dimension', 'turns'];
  const flags = readFlags(args, { texts, switches: ['json'], usage: USAGE });
  if (flags === null) return null;
  const options: PairsOptions = {
    batches: flags.counts('batch-sizes', [512, 1_024, 4_096]),
    workers: flags.counts('workers', [2, 4]),
    dimension: flags.count('dimension', 512),
    turns: flags.count('turns', 5),
    json: flags.isSet('json'),
  };
  const uneven = options.batches.find((batch) => options.workers.some((size) => batch % size !== 0));
  if (uneven !== undefined) {
    flags.problems.push(`--batch-sizes must be multiples of every number of workers, got ${uneven}`);
  }
  flags.mustBeRight();
  return options;
}
