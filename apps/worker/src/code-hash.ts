import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { programPath } from '@circlet/common';

/** The build writes this file beside the worker's program. */
export const CODE_FILE = 'code.json';

/** The digests of the sources of all that a worker runs, and of the program as it was built from them. */
interface BuiltCode {
  readonly sources: string;
  readonly program: string;
}

let cached: string | undefined;

/**
 * Identifies the code that this installation's workers run. It follows from their sources, so separate builds of one
 * commit agree on any system. A program that was edited after its build has another hash.
 */
export function codeHash(): string {
  if (cached !== undefined) return cached;
  const folder = dirname(programPath('worker'));
  const built = JSON.parse(readFileSync(join(folder, CODE_FILE), 'utf8')) as BuiltCode;
  const program = programDigest(folder);
  cached = (program === built.program ? built.sources : program).slice(0, 16);
  return cached;
}

/** Returns the SHA-256 of the bundled program in the worker's `dist` folder. */
export function programDigest(folder: string): string {
  const chunks = readdirSync(join(folder, 'program')).filter((name) => name.endsWith('.js'));
  const hash = createHash('sha256').update(readFileSync(join(folder, 'main.js')));
  for (const name of chunks.sort()) hash.update(readFileSync(join(folder, 'program', name)));
  return hash.digest('hex');
}
