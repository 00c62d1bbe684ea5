import { commandLine, quotedPath } from '@circlet/common';
import type { ResumeCommand } from '../membership/state.ts';

/** The command travels in the environment, because `--hosts` forwards it from there to the task that prints it. */
const VARIABLE = 'CIRCLET_RESUME_COMMAND';

export function setResumeCommand(command: ResumeCommand): void {
  process.env[VARIABLE] = JSON.stringify(command);
}

/** Returns the command that resumes this process's run. A stored recipe never loads plugins, so it names them too. */
export function currentResumeCommand(plugins: readonly string[] = []): ResumeCommand {
  const recorded = process.env[VARIABLE];
  const command: ResumeCommand =
    recorded === undefined
      ? { line: commandLine('launch'), isInPlace: false }
      : (JSON.parse(recorded) as ResumeCommand);
  return { ...command, plugins: plugins.map((file) => `--plugin=${quotedPath(file)}`) };
}
