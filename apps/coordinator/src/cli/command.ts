import { type Flag, flagSyntax, messageOf, optionKey, typedOptions, UsageError } from '@circlet/common';
import { nearest } from '@circlet/recipe/nearest';
import { Command as Parser, Option } from 'commander';
import { flagName, normalizeArguments } from './flag-spellings.ts';

/**
 * A command of `circlet`. Each file in `commands/` exports one as `command`, and the file's name is the name of the
 * command and of its Nx target.
 */
export interface Command<Flags = never> {
  /** The heading under which the overview lists the command. */
  readonly group: 'Train' | 'Use a model' | 'Look at runs' | 'Prepare and examine';
  /** Half a line for the overview. */
  readonly summary: string;
  readonly description: string;
  /** The positional arguments, such as `[run]` or `[runs...]`. */
  readonly arguments?: string;
  readonly flags: readonly Flag[];
  /** Command lines without the program's name. A line that begins with `#` is a comment. */
  readonly examples: readonly string[];
  /** Runs the command and returns its exit code. */
  run(flags: Flags, args: readonly string[]): Promise<number>;
}

/** Returns the parser of a command's arguments. It throws where commander would exit. */
export function parserOf(name: string, command: Pick<Command, 'arguments' | 'flags'>): Parser {
  const positional = command.arguments === undefined ? [] : command.arguments.split(' ');
  const parser = new Parser('circlet')
    .command(name)
    .exitOverride()
    .configureOutput({ writeErr: () => undefined })
    .usage([...positional.map((one) => one.toUpperCase()), '[flags]'].join(' '));
  // Other spellings of the flags are normalized before commander parses them.
  const parseNormalized = parser.parseOptions.bind(parser);
  const names = command.flags.map((flag) => flag.name);
  parser.parseOptions = (args) => parseNormalized(normalizeArguments(args, names));
  positional.forEach((one) => parser.argument(one));
  for (const flag of command.flags) {
    const option = new Option(flagSyntax(flag), flag.help);
    option.makeOptionMandatory(flag.isRequired ?? false).helpGroup(`${flag.section ?? 'Flags'}:`);
    if (flag.isRepeatable === true) {
      option.argParser((value: string, before: readonly string[] = []) => [...before, value]);
    }
    parser.addOption(option.default(flag.default));
  }
  return parser;
}

/**
 * Returns the typed options of a command, and leaves its positional arguments in `parser.args`.
 *
 * @param libraryOptions - The options that a library caller passed, in camel case. The flags in `args` override them.
 * @throws UsageError, WorkerUsageError
 */
export function parseOptions<Options>(
  parser: Parser,
  { flags }: Pick<Command, 'flags'>,
  args: readonly string[],
  libraryOptions: object = {},
): Options {
  setLibraryOptions(parser, flags, libraryOptions);
  // Commander keeps only the last --data, so all are collected here. Those after the first become --more-data.
  const dataSets = new Set<string>();
  parser.on('option:data', (value: string) => dataSets.add(value));
  try {
    parser.parse(args, { from: 'user' });
  } catch (cause) {
    throw new UsageError(`${parser.name()}: ${messageOf(cause).replace(/^error: /, '')}`, { cause });
  }
  const values = parser.opts<Record<string, unknown>>();
  const [data, ...moreData] = dataSets;
  if (moreData.length > 0) {
    if (!flags.some(({ name }) => name === 'more-data')) {
      throw new UsageError(
        `${parser.name()}: expected one --data, got ${[...dataSets].join(' and ')}. Pass one of them; only launch and serve take several data sets.`,
      );
    }
    Object.assign(values, { data, moreData: [...moreData, ...((values['moreData'] ?? []) as string[])] });
  }
  assertLocalOutput(values);
  return typedOptions(flags, values);
}

function setLibraryOptions(parser: Parser, flags: readonly Flag[], libraryOptions: object): void {
  const names = flags.map((flag) => flag.name);
  for (const [key, value] of Object.entries(libraryOptions) as [string, unknown][]) {
    const flag = flags.find(({ name }) => name === flagName(key, names));
    // `false` counts as absent, except for a flag where it turns off an inherited setting.
    if (value === undefined || (value === false && flag?.keepsFalse !== true)) continue;
    if (flag === undefined) {
      const meant = flags.find((candidate) => optionKey(candidate) === nearest(key, flags.map(optionKey)));
      const hint = meant === undefined ? '' : ` Did you mean '${optionKey(meant)}' (--${meant.name})?`;
      throw new UsageError(`${parser.name()}: unknown option '${key}'.${hint}`);
    }
    assertOptionType(parser, flag, key, value);
    // A null becomes text, so that it is validated instead of replaced by the default.
    parser.setOptionValue(optionKey(flag), flag.isRepeatable === true ? [value].flat() : (value ?? 'null'));
  }
}

function assertOptionType(parser: Parser, flag: Flag, key: string, value: unknown): void {
  const expectsBoolean = flag.value === undefined;
  const isBoolean = typeof value === 'boolean';
  if (expectsBoolean !== isBoolean && flag.isValueOptional !== true) {
    const expected = expectsBoolean ? 'true or false' : `a value (${flag.value})`;
    throw new UsageError(`${parser.name()}: option '${key}' expects ${expected}, got ${JSON.stringify(value)}`);
  }
  if (typeof value === 'object' && value !== null && !flag.isRepeatable && /^(PATH|FILE)$/.test(flag.value ?? '')) {
    const got = Array.isArray(value) ? `a list of ${value.length}` : 'an object';
    const remedy = flag.value === 'PATH' ? ' Name a folder of the images, or a table that lists them.' : '';
    throw new UsageError(`${parser.name()}: option '${key}' expects one path as a string, got ${got}.${remedy}`);
  }
}

function assertLocalOutput(values: Readonly<Record<string, unknown>>): void {
  for (const key of ['out', 'output']) {
    const path = String(values[key]);
    // An s3:// URL would become a local folder named `s3:`.
    if (!path.startsWith('s3://')) continue;
    throw new UsageError(
      `--${key}: expected a local path, got ${path}; write it locally, then upload it with aws s3 cp or sync`,
    );
  }
}
