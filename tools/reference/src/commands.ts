import type { Flag } from '@circlet/common';
import type { Command } from '../../../apps/coordinator/src/cli/command.ts';
import { COMMAND_NAMES, loadCommand } from '../../../apps/coordinator/src/cli/commands.ts';
import { code, page, prose, table } from './markdown.ts';

export async function commandsPage(): Promise<string> {
  const commands = await Promise.all(COMMAND_NAMES.map(async (name) => ({ name, command: await loadCommand(name) })));
  return page('Commands', 'the commands in `apps/coordinator/src/cli/commands`', [
    'Run a command as `circlet COMMAND`, or as `npx circlet COMMAND` in a clone. `circlet help COMMAND` prints its section of this page.',
    ...[...Map.groupBy(commands, ({ command }) => command.group)].map(([group, members]) =>
      table(
        [group, 'Purpose'],
        members.map(({ name, command }) => [`[${code(name)}](#${name})`, prose(command.summary)]),
      ),
    ),
    ...commands.flatMap(({ name, command }) => sectionOf(name, command)),
  ]);
}

function sectionOf(name: string, command: Command): string[] {
  const usage = ['circlet', name, command.arguments?.toUpperCase() ?? [], '[flags]'].flat().join(' ');
  const examples = command.examples.map((line) => (line.startsWith('#') ? line : `circlet ${line}`));
  return [
    `## ${name}`,
    code(usage),
    prose(command.description),
    ['```sh', ...examples, '```'].join('\n'),
    ...[...Map.groupBy(command.flags, (flag) => flag.section ?? 'Flags')].map(([section, flags]) =>
      table([section, 'Description'], flags.map(rowOf)),
    ),
  ];
}

function rowOf(flag: Flag): string[] {
  const value = flag.value === undefined ? '' : flag.isValueOptional === true ? `[=${flag.value}]` : `=${flag.value}`;
  const notes = [
    flag.isRequired === true ? ' (required)' : '',
    flag.default === undefined ? '' : ` (default ${code(flag.default)})`,
  ];
  return [code(`--${flag.name}${value}`), prose(flag.help) + notes.join('')];
}
