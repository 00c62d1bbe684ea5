import { join } from 'node:path';
import type { Flag } from '@circlet/common';
import type { Command } from '../../../apps/coordinator/src/cli/command.ts';
import { COMMAND_NAMES, loadCommand } from '../../../apps/coordinator/src/cli/commands.ts';
import { COMMON_FLAGS } from '../../../apps/coordinator/src/cli/commands/launch.ts';
import { ROOT } from './markdown.ts';

export const NX_EXECUTORS_FOLDER: string = join(ROOT, 'tools/nx-plugin/executors');

type Described = Pick<Command, 'summary' | 'description' | 'flags' | 'examples'>;

const HELP: Described = {
  summary: 'List the commands, or the flags of one',
  description: 'Prints the overview of the commands, or the help of those that you name.',
  flags: [],
  examples: ['help', 'help launch', 'help all'],
};

/** Returns the files from which Nx takes the description and the `--help` of each command's target, by their names. */
export async function nxExecutorFiles(): Promise<Record<string, string>> {
  const commands: [string, Described][] = [['help', HELP]];
  for (const name of COMMAND_NAMES) commands.push([name, await loadCommand(name)]);
  const executors = commands.map(([name, { summary }]): [string, object] => [
    name,
    { implementation: '../run-command.js', schema: `./${name}.json`, description: summary },
  ]);
  return {
    'executors.json': jsonFile({ executors: Object.fromEntries(executors) }),
    ...Object.fromEntries(commands.map(([name, command]) => [`${name}.json`, jsonFile(schemaOf(name, command))])),
  };
}

function schemaOf(name: string, { description, flags, examples }: Described): object {
  // An example that saves the output does not work through Nx, which adds its own lines.
  const nxExamples = examples.flatMap((line) => (/^#| > /.test(line) ? [] : `npx nx run coordinator:${line}`));
  const fullHelp = `The full help has all flags, by topic: npx circlet ${name} --help`;
  return {
    version: 2,
    // The program writes to the terminal itself. Through Nx's pipe, it would lose its empty lines and all after Ctrl-C.
    outputCapture: 'direct-nodejs',
    // Nx would print the schema's own examples after all flags.
    description: [description, ['Examples:', ...nxExamples].join('\n'), fullHelp].join('\n\n'),
    title: name,
    type: 'object',
    // Nx turns `--seed=7` into a number and a repeated flag into a list, so only the command can check what was typed.
    definitions: { unchecked: { anyOf: [{}, { type: 'array' }] } },
    properties: {
      ...Object.fromEntries(flags.map((flag) => [flag.name, propertyOf(flag)])),
      __unparsed__: { type: 'array', hidden: true, $default: { $source: 'unparsed' } },
    },
  };
}

function propertyOf({ value, help, isRepeatable, isRequired, section, default: fallback }: Flag): object {
  const note = isRequired === true ? ' (required)' : fallback === undefined ? '' : ` (default ${fallback})`;
  return {
    type: value === undefined ? 'boolean' : isRepeatable === true ? 'array' : 'string',
    description: `${value === undefined ? '' : `${value}: `}${help}${note}`,
    $ref: '#/definitions/unchecked',
    // Nx sorts the flags by name, so it lists only the main ones.
    ...((section ?? COMMON_FLAGS) !== COMMON_FLAGS && { hidden: true }),
  };
}

/** Formats JSON with one line for each flag or executor, so that a changed flag is a changed line. */
function jsonFile(content: object): string {
  const lines = (value: object, indent: string, format: (child: unknown, key: string) => string): string => {
    const entries = Object.entries(value).map(([key, child]) => `${indent}  "${key}": ${format(child, key)}`);
    return `{\n${entries.join(',\n')}\n${indent}}`;
  };
  const header = { $comment: 'Generated from apps/coordinator/src/cli/commands by `npm run reference`; do not edit.' };
  const isLong = (key: string): boolean => key === 'properties' || key === 'executors';
  return `${lines({ ...header, ...content }, '', (child, key) =>
    isLong(key) ? lines(child as object, '  ', (entry) => JSON.stringify(entry)) : JSON.stringify(child),
  )}\n`;
}
