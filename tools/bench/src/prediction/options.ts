import { readFlags } from '../command-line.ts';
import { NETWORKS, type StepConfiguration } from '../step/configuration.ts';

export interface PredictionBenchOptions {
  readonly configuration: StepConfiguration;
  /** The numbers of workers, each with a table of its own. */
  readonly workers: readonly number[];
  /** The link rates to time, in megabits per second. */
  readonly rates: readonly number[];
  /** The intra-op threads of each worker. */
  readonly threads: number;
  readonly classes: number;
  /** The number of timed steps, for the profile and at each rate. */
  readonly steps: number;
  /** Prints the results as one JSON object on the last line. */
  readonly json: boolean;
}

/** A profile needs at least this many steps, because it ignores the first three. */
const FEWEST_STEPS = 5;

export const USAGE: string = `Trains over links of a limited rate and compares a step's time with what coordinator:predict says of it from steps
that were measured without links. Hosts are network namespaces of this machine. Linux, as root, with iproute2.

  npx nx run bench:prediction

  --net=NAME         ${NETWORKS.join(', ')} (default r18)
  --batch-size=N     images of a step and worker (default 8)
  --workers=LIST     each a host of its own (default 2)
  --rates=LIST       megabits per second of each link (default 200,500,1000)
  --threads=N        threads inside an op, of each worker (default 1)
  --classes=N        classes of the head (default 1000)
  --steps=N          timed steps of each row, at least ${FEWEST_STEPS} (default 8)
  --json             one JSON object as the last line
  --help             this text`;

/**
 * Parses the flags, or returns null for `--help`.
 * @throws BenchUsageError
 */
export function parseOptions(args: readonly string[]): PredictionBenchOptions | null {
  const texts = ['net', 'batch-size', 'workers', 'rates', 'threads', 'classes', 'steps'];
  const flags = readFlags(args, { texts, switches: ['json'], usage: USAGE });
  if (flags === null) return null;
  const network = NETWORKS.find((name) => name === (flags.text('net') ?? 'r18'));
  if (network === undefined)
    flags.problems.push(`--net must be one of ${NETWORKS.join(', ')}, got ${flags.text('net')}`);
  const options: PredictionBenchOptions = {
    configuration: { network: network ?? 'r18', precision: 'fp32', batch: flags.count('batch-size', 8) },
    workers: flags.counts('workers', [2], 2),
    rates: flags.counts('rates', [200, 500, 1000]),
    threads: flags.count('threads', 1),
    classes: flags.count('classes', 1000),
    steps: flags.count('steps', 8),
    json: flags.isSet('json'),
  };
  if (options.steps < FEWEST_STEPS) {
    flags.problems.push(`--steps must be at least ${FEWEST_STEPS}, got ${options.steps}`);
  }
  flags.mustBeRight();
  return options;
}
