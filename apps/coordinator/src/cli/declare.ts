import { type Command, Option } from 'commander';
import type { Flag } from '../commands/flags.ts';

/** @param name with what may stand behind it: `audit [run]`, `report [runs...]` */
export function declareCommand(program: Command, name: string, flags: readonly Flag[]): Command {
  const [, ...behind] = name.split(' ');
  const command = program
    .command(name, { hidden: name.startsWith('help') })
    .usage([...behind.map((one) => one.toUpperCase()), '[flags]'].join(' '))
    .allowExcessArguments(false);
  for (const flag of flags) {
    const value = flag.isValueOptional === true ? ` [${flag.value}]` : ` <${flag.value}>`;
    const option = new Option(`--${flag.name}${flag.value === undefined ? '' : value}`, flag.help);
    option.makeOptionMandatory(flag.isRequired ?? false);
    if (flag.isRepeatable === true) {
      option.argParser((value: string, before: readonly string[] = []) => [...before, value]);
    }
    command.addOption(option.default(flag.default));
  }
  return command;
}
