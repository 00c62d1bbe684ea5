import { commandLine, optionKey, quotedPath } from '@circlet/common';
import type { Command as Parser } from 'commander';
import { setResumeCommand } from '../cluster/output/resume-command.ts';
import type { Command } from './command.ts';

/** The run's recipe keeps what the flags of the other sections say. These say where and how it runs, which nothing keeps. */
const REPEATED_SECTIONS = /^(?:Hardware|Multi-node|Elastic|Security|Runs|Output)/;
/** So do these, which the help lists among the common flags. */
const REPEATED_COMMON_FLAGS = ['workers', 'hosts', 'bind', 'token-file'];
const NOT_REPEATED = ['allow-changed-images'];

/** Records the typed flags that a resumed run needs again, such as `--hosts`. `launch` defines their sections. */
export function recordResumeCommand(name: string, command: Command, launch: Command, parser: Parser): void {
  const repeated = launch.flags.filter(({ section = '' }) => REPEATED_SECTIONS.test(section)).map((flag) => flag.name);
  const isTyped = (key: string): boolean => parser.getOptionValueSource(key) === 'cli';
  const flags = command.flags
    .filter((flag) => [...repeated, ...REPEATED_COMMON_FLAGS].includes(flag.name))
    .filter((flag) => !NOT_REPEATED.includes(flag.name) && isTyped(optionKey(flag)))
    .flatMap((flag) =>
      [parser.getOptionValue(optionKey(flag)) as string | string[] | true]
        .flat()
        .map((value) => (value === true ? `--${flag.name}` : `--${flag.name}=${quotedPath(value)}`)),
    );
  const line = [commandLine(name === 'serve' ? name : 'launch'), ...flags].join(' ');
  setResumeCommand({ line, isInPlace: isTyped('runDir') });
}
