#!/usr/bin/env node
// The `circlet` program. It is plain JavaScript, because npm links it before anything is built.
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const isClone = existsSync(join(root, 'nx.json'));
if (isClone) buildIfStale();
await import(isClone ? '../dist/main.js' : '../../../dist/main.js');

/** In a clone the program follows the sources, as the Nx targets do. */
function buildIfStale() {
  const stamp = join(root, 'packages/circlet/dist/.built');
  const builtMs = statSync(stamp, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const sources = ['packages', 'apps'].flatMap((top) =>
    readdirSync(join(root, top)).map((name) => join(root, top, name, 'src')),
  );
  const hasChanged = (folder) =>
    readdirSync(folder, { recursive: true }).some((file) => statSync(join(folder, file)).mtimeMs > builtMs);
  if (!sources.filter((folder) => existsSync(folder)).some(hasChanged)) return;
  process.stderr.write('Building Circlet from its sources…\n');
  const options = { cwd: root, encoding: 'utf8', env: { ...process.env, NX_DAEMON: 'false' } };
  const { status, stdout, stderr } = spawnSync('npx', ['--no', 'nx', 'run', 'circlet:build'], options);
  if (status !== 0) {
    process.stderr.write(`${stdout}${stderr}The build failed. Run 'npm ci' in ${root} if you have not yet.\n`);
    process.exit(1);
  }
  writeFileSync(stamp, '');
}
