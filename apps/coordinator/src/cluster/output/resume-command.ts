import { commandLine, quotedPath } from '@circlet/common';
import type { ResumeCommand } from '../membership/settings.ts';

let recorded: ResumeCommand | undefined;

export function setResumeCommand(command: ResumeCommand): void {
  recorded = command;
}

/** Returns the command that resumes this process's run. A stored recipe never loads plugins, so it names them too. */
export function currentResumeCommand(plugins: readonly string[] = []): ResumeCommand {
  const command = recorded ?? { line: commandLine('launch'), isInPlace: false };
  return { ...command, plugins: plugins.map((file) => `--plugin=${quotedPath(file)}`) };
}
