import { join } from 'node:path';
import { expect } from 'vitest';
import { type Place, TEMPORARY, temporaryPlace } from './place.ts';
import { circlet, type ProgramOptions, type RunningProgram, untilAllGone } from './program.ts';
import { complaintsIn } from './runs.ts';

export type Start = () => RunningProgram;

export interface BadInput {
  readonly what: string;
  /** Lays out the files that the program finds, and returns a function that starts it. */
  readonly prepare: (place: Place) => Start | Promise<Start>;
  /** The flags, values and paths that the message must contain. Its wording is free. */
  readonly names: readonly string[];
  /** The lines of a message that lists several problems. Default: 1. */
  readonly numLines?: number;
  /** It is 1 if the same command may work later. Default: 2. */
  readonly exitCode?: number;
}

export function options(place: Place, env: Readonly<Record<string, string>> = {}): ProgramOptions {
  return { cwd: place.path, env: { TMPDIR: join(place.path, TEMPORARY), ...env } };
}

/** `circlet launch` with a recipe that is right, and arguments of which one is not. */
export const launching =
  (...args: string[]) =>
  (place: Place): Start => {
    const recipe = place.recipe({ steps: 3 });
    return () => circlet(['launch', `--recipe=${recipe}`, '--workers=2', ...args], options(place));
  };

export const typing =
  (...args: string[]) =>
  (place: Place): Start =>
  () =>
    circlet(args, options(place));

/** Asserts that the program prints one line that names the mistake, exits with its code, and leaves no file or process behind. */
export async function expectRefusal({ prepare, names, numLines = 1, exitCode = 2 }: BadInput): Promise<void> {
  using place = temporaryPlace();
  const startProgram = await prepare(place);
  const before = place.files();
  await using program = startProgram();
  const { code, stderr } = await program.ended;
  for (const name of names) expect(stderr).toContain(name);
  // Commander's guess at what was meant is a line of its own.
  expect(complaintsIn(stderr).trimEnd().split('\n').length, stderr).toBeLessThanOrEqual(
    stderr.includes('(Did you mean') ? 2 : numLines,
  );
  expect(code, stderr).toBe(exitCode);
  await untilAllGone(program);
  expect(place.files()).toEqual(before);
}
