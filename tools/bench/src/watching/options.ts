import { readFlags } from '../command-line.ts';

export interface WatchingOptions {
  /** Each turn has one run without `--trace` and one with it. */
  readonly turns: number;
  readonly recipe: string;
  /** The time that each kind of monitoring gets in a run. */
  readonly seconds: number;
  /** Prints the results as one JSON object on the last line. */
  readonly json: boolean;
}

export const USAGE: string = `What it costs to watch a run: processor time, and delays of the coordinator's event loop, with and without somebody
on the live page, a scraper of /metrics every 5 s, and --trace, in turn.

  npx nx run bench:watching

  --turns=N          each a run without a trace and one with it (default 3)
  --recipe=R         name or file (default emoji-quickstart)
  --seconds=N        of each way to watch, in a run (default 40)
  --json             one JSON object as the last line
  --help             this text`;

/**
 * Parses the flags, or returns null for `--help`.
 * @throws BenchUsageError
 */
export function parseOptions(args: readonly string[]): WatchingOptions | null {
  const flags = readFlags(args, { texts: ['turns', 'recipe', 'seconds'], switches: ['json'], usage: USAGE });
  if (flags === null) return null;
  const options: WatchingOptions = {
    turns: flags.count('turns', 3),
    recipe: flags.text('recipe') ?? 'emoji-quickstart',
    seconds: flags.count('seconds', 40),
    json: flags.isSet('json'),
  };
  // The time is divided into four windows, and each loses the time before its first sample.
  if (options.seconds < 12) flags.problems.push(`--seconds must be 12 at least, got ${options.seconds}`);
  flags.mustBeRight();
  return options;
}
