// The first step of a build removes every file that tsc is not about to write again, such as the output of a deleted source.
// It does not empty the folders, because a running program may still import from them.
// usage, in a project's folder: node prune-output.mjs
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';

const EMITTED = /\.(?:js|d\.ts)(?:\.map)?$/;

const list = (folder) => (existsSync(folder) ? readdirSync(folder, { recursive: true }) : []);

// A set of names notices a change of case, which some file systems ignore.
const sources = new Set(list('src'));
for (const folder of ['dist', 'commonjs/dist']) {
  const stale = list(folder).filter((name) => !sources.has(name.replace(EMITTED, '.ts')));
  for (const name of stale) rmSync(join(folder, name), { recursive: true, force: true });
}
