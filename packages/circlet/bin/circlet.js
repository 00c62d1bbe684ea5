#!/usr/bin/env node
// The `circlet` program. It is plain JavaScript, because npm links it before anything is built.
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

/** A lock of this age was left by a build that was killed on another host. */
const MAX_BUILD_MS = 300_000;

const root = fileURLToPath(new URL('../../..', import.meta.url));
const isClone = existsSync(join(root, 'nx.json'));
const stamp = join(root, 'packages/circlet/dist/.built');
if (isClone && isStale()) await buildOnce();
await import(isClone ? '../dist/main.js' : '../../../dist/main.js');

/** In a clone the program follows the sources, as the Nx targets do. */
function isStale() {
  const builtMs = statSync(stamp, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const sources = ['packages', 'apps'].flatMap((top) =>
    readdirSync(join(root, top)).map((name) => join(root, top, name, 'src')),
  );
  const hasChanged = (folder) =>
    readdirSync(folder, { recursive: true }).some((file) => statSync(join(folder, file)).mtimeMs > builtMs);
  return sources.filter((folder) => existsSync(folder)).some(hasChanged);
}

/** The tasks of a cluster job start together in a shared clone, so one builds while the others wait. */
async function buildOnce() {
  process.stderr.write('Building Circlet from its sources…\n');
  const lock = join(root, 'node_modules/.circlet-build.lock');
  for (;;) {
    try {
      writeFileSync(lock, `${process.pid} ${hostname()}`, { flag: 'wx' });
      break;
    } catch (error) {
      // The build itself reports a clone that cannot be written or was not installed.
      if (error.code !== 'EEXIST') break;
      if (isAbandoned(lock)) rmSync(lock, { force: true });
      await sleep(500);
    }
  }
  const isBuilt = !isStale() || build();
  rmSync(lock, { force: true });
  if (!isBuilt) process.exit(1);
}

function isAbandoned(lock) {
  try {
    const [pid, host] = readFileSync(lock, 'utf8').split(' ');
    if (host === hostname()) process.kill(Number(pid), 0);
    return Date.now() - statSync(lock).mtimeMs > MAX_BUILD_MS;
  } catch (error) {
    return error.code === 'ESRCH';
  }
}

function build() {
  // On Windows, npx is a batch file, which only a shell can start.
  const options = { cwd: root, shell: true, encoding: 'utf8', env: { ...process.env, NX_DAEMON: 'false' } };
  const { status, stdout, stderr } = spawnSync('npx --no nx run circlet:build', options);
  if (status === 0) writeFileSync(stamp, '');
  else process.stderr.write(`${stdout}${stderr}The build failed. Run 'npm ci' in ${root} if you have not yet.\n`);
  return status === 0;
}
