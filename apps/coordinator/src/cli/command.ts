import { UsageError } from '@circlet/common';
import { Command as Parser, Option } from 'commander';
import type { Caller } from '../caller.ts';
import { normalizeArguments } from './flag-spellings.ts';

/** One flag of a command. The parser, the help and the library's options are all made from it. */
export interface Flag {
  readonly name: string;
  /** The placeholder after the equals sign. A flag without one is a switch. */
  readonly value?: string;
  /** The flag may also be given without its value. */
  readonly isValueOptional?: true;
  readonly help: string;
  /** The heading under which the help lists the flag. */
  readonly section?: string;
  /** The value of an absent flag. A default that depends on other things is described in `help` instead. */
  readonly default?: string;
  readonly isRepeatable?: true;
  readonly isRequired?: true;
}

/**
 * A command of `circlet`. Each file in `commands/` exports one as `command`, and the file's name is the name of the command and of its
 * Nx target.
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
  /** Runs the command with its flags in camel case, and returns the exit code. */
  run(flags: Flags, args: readonly string[], caller?: Caller): Promise<number>;
}

/** Puts flags under a heading of the help. */
export function section(title: string, flags: readonly Flag[]): Flag[] {
  return flags.map((flag) => ({ ...flag, section: title }));
}

/** Returns the parser of a command's arguments. It throws where commander would exit. */
export function parserOf(name: string, command: Command): Parser {
  const positional = command.arguments === undefined ? [] : command.arguments.split(' ');
  const parser = new Parser('circlet')
    .command(name)
    .exitOverride()
    .usage([...positional.map((one) => one.toUpperCase()), '[flags]'].join(' '));
  const parseOptions = parser.parseOptions.bind(parser);
  const names = command.flags.map((flag) => flag.name);
  parser.parseOptions = (args) => parseOptions(normalizeArguments(args, names));
  positional.forEach((one) => parser.argument(one));
  for (const flag of command.flags) {
    const value = flag.isValueOptional === true ? ` [${flag.value}]` : ` <${flag.value}>`;
    const option = new Option(`--${flag.name}${flag.value === undefined ? '' : value}`, flag.help);
    option.makeOptionMandatory(flag.isRequired ?? false).helpGroup(`${flag.section ?? 'Flags'}:`);
    if (flag.isRepeatable === true) {
      option.argParser((value: string, before: readonly string[] = []) => [...before, value]);
    }
    if (flag.name === 'out' || flag.name === 'output') option.argParser((path: string) => localOutput(flag.name, path));
    parser.addOption(option.default(flag.default));
  }
  return parser;
}

/** Without this check an s3:// URL would become a local folder named `s3:`. @throws UsageError */
function localOutput(flag: string, path: string): string {
  if (!path.startsWith('s3://')) return path;
  throw new UsageError(
    `--${flag}: expected a local path, got ${path}; write it locally, then upload it with aws s3 cp or sync`,
  );
}
