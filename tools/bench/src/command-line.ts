import { parseArgs } from 'node:util';

/** An error that lists every problem of a benchmark's command line. */
export class BenchUsageError extends Error {
  constructor(problems: readonly string[], usage: string) {
    super(`${problems.join('; ')}\n\n${usage}`);
    this.name = 'BenchUsageError';
  }
}

/** The parsed flags of a benchmark. Problems are collected, so that one message can list them all. */
export interface Flags {
  readonly problems: string[];
  text(name: string): string | undefined;
  isSet(name: string): boolean;
  /** Returns a flag's value as an integer of at least 1. */
  count(name: string, fallback: number): number;
  /** Returns a flag's comma-separated integers, each at least `least` (by default 1). */
  counts(name: string, fallback: readonly number[], least?: number): readonly number[];
  /** Throws a BenchUsageError if any problem was collected. */
  mustBeRight(): void;
}

/**
 * Parses a benchmark's command line, or returns null for `--help`.
 *
 * @param texts - The flags that take a value.
 * @param switches - The flags that take none.
 * @throws BenchUsageError for an unknown flag.
 */
export function readFlags(
  args: readonly string[],
  {
    texts,
    switches,
    usage,
  }: { readonly texts: readonly string[]; readonly switches: readonly string[]; readonly usage: string },
): Flags | null {
  let values: Record<string, string | boolean | undefined> = {};
  try {
    ({ values } = parseArgs({
      args: [...args],
      options: {
        ...Object.fromEntries(texts.map((name) => [name, { type: 'string' } as const])),
        ...Object.fromEntries(switches.map((name) => [name, { type: 'boolean' } as const])),
        help: { type: 'boolean', short: 'h' },
      },
    }));
  } catch (error) {
    throw new BenchUsageError([error instanceof Error ? error.message : String(error)], usage);
  }
  if (values['help'] === true) return null;
  const problems: string[] = [];
  return {
    problems,
    text: (name) => values[name] as string | undefined,
    isSet: (name) => values[name] !== undefined,
    count(name, fallback) {
      const given = values[name];
      const value = given === undefined ? fallback : Number(given);
      if (!Number.isInteger(value) || value < 1) {
        problems.push(`--${name} must be an integer of at least 1, got ${String(given)}`);
      }
      return value;
    },
    counts(name, fallback, least = 1) {
      const given = values[name];
      const counts = given === undefined ? fallback : String(given).split(',').map(Number);
      if (!counts.every((count) => Number.isInteger(count) && count >= least)) {
        problems.push(`--${name} must be integers of at least ${least}, got ${String(given)}`);
      }
      return counts;
    },
    mustBeRight() {
      if (problems.length > 0) throw new BenchUsageError(problems, usage);
    },
  };
}

/** Parses the command line and runs a benchmark. It exits with 2 for a usage error and with 1 for any other failure. */
export async function runBench<T>(
  parse: (args: readonly string[]) => T | null,
  usage: string,
  bench: (options: T) => Promise<void>,
): Promise<void> {
  try {
    const options = parse(process.argv.slice(2));
    if (options === null) console.log(usage);
    else await bench(options);
  } catch (error) {
    console.error(error instanceof Error ? error.message : String(error));
    process.exitCode = error instanceof BenchUsageError ? 2 : 1;
  }
}
