import { styleText } from 'node:util';
import { UsageError } from '@circlet/common';
import { type Command, type HelpConfiguration, Option } from 'commander';
import { declareCommand } from '../cli/declare.ts';
import { JOIN_FLAGS, TRAINING_FLAGS } from './flags.ts';
import { MANUAL, OVERVIEW } from './manual.ts';

/** As people type it: through Nx, which keeps --help for itself. */
const typed = (command: Command): string => `${command.name() === 'join' ? 'worker' : 'coordinator'}:${command.name()}`;

const FORMAT: HelpConfiguration = {
  commandUsage: (command) =>
    command.parent === null ? 'npx nx run COMMAND [flags]' : `npx nx run ${typed(command)} ${command.usage()}`,
  subcommandTerm: typed,
  optionTerm: ({ flags }) => flags.replace(/ <(.+)>$/, '=$1').replace(/ \[(.+)\]$/, '[=$1]'),
  optionDescription: ({ description, mandatory, defaultValue }: Option) =>
    `${description}${mandatory ? ' (required)' : defaultValue === undefined ? '' : ` (default ${String(defaultValue)})`}`,
  styleTitle: (title) => styleText('bold', title, { validateStream: false }),
};

/** Of the flags that training has so many of. */
const TITLES = new Map(TRAINING_FLAGS.flatMap(({ title, flags }) => flags.map(({ name }) => [name, title])));

/** Gives the program's commands what their help says: only whoever asks for it waits for this file. */
export function addHelp(program: Command): void {
  program.options.forEach((option) => option.hideHelp());
  // A program of its own does it; people look for it here.
  declareCommand(program, 'join', JOIN_FLAGS);
  program
    .addHelpOption(new Option('-h, --help').hideHelp())
    .description(OVERVIEW.description)
    .addHelpText('after', `\n${OVERVIEW.examples}`)
    .configureHelp(FORMAT);
  for (const command of program.commands) {
    const manual = MANUAL[command.name()];
    if (manual === undefined) continue;
    const { group, summary, description, examples } = manual;
    const titles = command.name() === 'launch' || command.name() === 'serve' ? TITLES : null;
    command.options.forEach((option) => option.helpGroup(`${titles?.get(option.name()) ?? 'Flags'}:`));
    command
      .addHelpOption(new Option('-h, --help').hideHelp())
      .summary(summary)
      .description(description ?? summary)
      .helpGroup(`${group}:`)
      .addHelpText('after', `\n${examples.map((example) => `  ${example}\n`).join('')}`)
      .configureHelp(FORMAT);
  }
}

/** Prints the overview, or the help of the commands named: `launch`, `coordinator:launch`, or `all`. */
export function printHelp(program: Command, names: readonly string[]): void {
  if (names.length === 0) program.outputHelp();
  const commands = program.commands.filter((command) => command.name() in MANUAL);
  for (const name of names) {
    const wanted = commands.filter((command) => name === 'all' || name.replace(/^.*:/, '') === command.name());
    if (wanted.length === 0) {
      throw new UsageError(
        `help: expected a command or all, got ${name}; the commands are ${Object.keys(MANUAL).join(', ')}`,
      );
    }
    wanted.forEach((command) => command.outputHelp());
  }
}
