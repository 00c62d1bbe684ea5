import { styleText } from 'node:util';
import { commandLine } from '@circlet/common';
import { Command as Parser, Help, type HelpConfiguration, Option } from 'commander';
import { type Command, parserOf } from '../command.ts';
import { COMMAND_NAMES, loadCommand } from '../commands.ts';

const FORMAT: HelpConfiguration = {
  commandUsage: (parser) => `${commandLine(parser.name())} ${parser.usage()}`,
  // A command is listed by its last word. `--out <PATH>` becomes `--out=PATH`, and `--trace [FILE]` `--trace[=FILE]`.
  subcommandTerm: (parser) => commandLine(parser.name()).replace(/^.* /, ''),
  optionTerm: ({ flags }) => flags.replace(/ <(.+)>$/, '=$1').replace(/ \[(.+)\]$/, '[=$1]'),
  optionDescription: ({ description, mandatory, defaultValue }: Option) =>
    `${description}${mandatory ? ' (required)' : defaultValue === undefined ? '' : ` (default ${String(defaultValue)})`}`,
  styleTitle: (title) => styleText('bold', title, { validateStream: false }),
};

/** The overview leads with the commands that a newcomer needs. */
const FIRST_COMMANDS = ['launch', 'status', 'stop', 'evaluate', 'train'];

const OVERVIEW_EXAMPLES = [
  '# Train a ResNet100 on two hosts over ssh, check on the run, and stop it:',
  'launch --recipe=face-r100 --data=PATH --hosts=a,b --run-dir=runs/face',
  'status runs/face',
  'stop runs/face',
  '# The quick start trains emoji retrieval with two workers, in a few minutes on two cores:',
  'launch',
  '# Fine-tune a pretrained model on a folder that has a subfolder for each class:',
  'train photos',
  '# These list the flags of one command, or of all:',
  'help launch',
  'help all',
];

/** Prints the overview, or the help of the named commands: `launch`, `coordinator:launch` or `all`. */
export async function printHelp(names: readonly string[]): Promise<void> {
  if (names.length === 0) return printOverview();
  for (const name of names.flatMap((name) => (name === 'all' ? COMMAND_NAMES : name.replace(/^.*:/, '')))) {
    const command = await loadCommand(name);
    print(parserOf(name, command), command);
  }
}

async function printOverview(): Promise<void> {
  const overview = new Parser('COMMAND').usage('[flags]').helpCommand(false);
  for (const name of new Set([...FIRST_COMMANDS, ...COMMAND_NAMES])) {
    const { summary, group } = await loadCommand(name);
    overview
      .command(name)
      .summary(summary)
      .helpGroup(FIRST_COMMANDS.includes(name) ? 'Start here:' : `${group}:`);
  }
  const description =
    'Circlet trains embedding models (faces, re-identification, retrieval) with Circle loss, data-parallel.';
  print(overview, { description, examples: OVERVIEW_EXAMPLES });
}

function print(parser: Parser, { description, examples }: Pick<Command, 'description' | 'examples'>): void {
  // An example's first word becomes the full command: `train photos` is shown as `circlet train photos`.
  const spelled = (example: string): string => example.replace(/^[\w-]+/, commandLine);
  // Nx would add its own lines to a file that the output is saved in.
  const withoutNx = (line: string): string => line.replace(/^npx nx run \w+:(?=.* > )/, 'npx circlet ');
  const lines = examples.map((example) => `  ${withoutNx(spelled(example))}`);
  // Commander can add text only before the usage or after the flags, and it would wrap examples in the description.
  const formatHelp = (_parser: Parser, help: Help): string => {
    const [usage, ...lists] = Help.prototype.formatHelp.call(help, parser, help).split('\n\n');
    const exampleList = [help.styleTitle('Examples:'), ...lines].join('\n');
    return [usage, help.boxWrap(description, help.helpWidth ?? 80), exampleList, ...lists].join('\n\n');
  };
  parser
    .addHelpOption(new Option('-h, --help').hideHelp())
    .configureHelp({ ...FORMAT, formatHelp })
    .outputHelp();
}
