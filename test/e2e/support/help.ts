import { expect } from 'vitest';
import { circlet, type RunningProgram, workspace } from './program.ts';

/** Waits for a program to exit with code 0, and returns its standard output. */
export async function printedBy(program: RunningProgram): Promise<string> {
  await using running = program;
  const { code, stdout } = await running.ended;
  expect(code).toBe(0);
  return stdout;
}

export function wholeHelp(): Promise<string> {
  return printedBy(circlet(['help', 'all'], { cwd: workspace, env: { CIRCLET_CALLED_AS: 'nx' } }));
}

/** The flags of each target, as `help all` lists them: `--seed=N`, `--json`. */
export function flagsOf(help: string): Map<string, string[]> {
  const flags = new Map<string, string[]>();
  let target = '';
  for (const line of help.split('\n')) {
    target = /^Usage: npx nx run (\S+:\S+)/.exec(line)?.[1] ?? target;
    const [, flag] = /^ {2}(--[a-z]\S*) {2,}\S/.exec(line) ?? [];
    if (flag !== undefined) flags.set(target, [...(flags.get(target) ?? []), flag]);
  }
  return flags;
}
