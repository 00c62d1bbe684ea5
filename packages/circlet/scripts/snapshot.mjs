// In a clone, commands run from a snapshot: a copy of the build that is named after its sources and never changes. Nx deletes
// and rewrites the projects' dist folders at every build and cache hit, while a running job still starts workers from its files.
// usage: node snapshot.mjs, after the build
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import { hostname } from 'node:os';
import { basename, delimiter, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { installedDigest } from '../../../tools/nx-plugin/installed-digest.mjs';
import { sourceDigest } from '../../../tools/nx-plugin/source-digest.mjs';
import { projectFolders, ROOT } from '../../../tools/nx-plugin/workspace.mjs';
import { stageProgram, writeManifest } from './layout.mjs';

const SNAPSHOTS = join(ROOT, 'node_modules/.cache/circlet');
const LOCK = join(SNAPSHOTS, 'build.lock');
const SHARED_SOURCES = ['tools/nx-plugin', 'package-lock.json', 'tsconfig.base.json'];

/** The builder touches its lock at this interval. A lock that is much older was left by a build that was killed on another host. */
const [TOUCH_MS, ABANDONED_MS] = [5_000, 120_000];
/** A running command touches its snapshot every hour, and a later build deletes those that have been unused for a week. */
const [HOUR_MS, UNUSED_MS] = [3_600_000, 7 * 24 * 3_600_000];

/**
 * Returns the snapshot that a command runs from. A job keeps its build when the sources change: `--hosts` names it in
 * CIRCLET_BUILD when it restarts a task, and `take-over` finds it in the run's folder.
 *
 * @param {string[]} args
 * @returns {Promise<string>}
 */
export async function snapshotFor([command, ...args]) {
  let kept = command === 'take-over' ? snapshotOfRun(args) : process.env['CIRCLET_BUILD'];
  if (command === 'status' || command === 'stop') kept ??= snapshotWithCommand(command);
  const isKept = kept !== undefined && snapshotNames().includes(kept);
  const folder = isKept ? inUse(join(SNAPSHOTS, kept)) : await currentSnapshot();
  if (command === 'take-over' && folder !== snapshotFolder())
    process.stderr.write('The sources have changed, so this command uses the build that the run began with.\n');
  process.env['CIRCLET_BUILD'] = basename(folder);
  return folder;
}

/** @param {string[]} args The arguments of `take-over`, of which one may be the run's folder. */
function snapshotOfRun(args) {
  const { build, codeHash } =
    [...args, 'runs/latest'].map((run) => readJson(join(run, 'run.json'))).find(Boolean) ?? {};
  if (snapshotNames().includes(build)) return build;
  // A run that a program or an earlier release has started names only its workers' code.
  const codeOf = (name) => readJson(join(SNAPSHOTS, name, 'dist/node_modules/@circlet/worker/dist/code.json'));
  return snapshotNames().find((name) => codeHash && codeOf(name)?.sources.startsWith(codeHash));
}

/**
 * Returns the current snapshot, or else the last used one that has a command. A user who wants to see or stop a job must
 * not wait for a build, which may even fail.
 *
 * @param {string} command
 */
function snapshotWithCommand(command) {
  const file = `dist/node_modules/@circlet/coordinator/dist/cli/commands/${command}.js`;
  const usedMs = (name) => fs.statSync(join(SNAPSHOTS, name)).mtimeMs;
  const names = snapshotNames().filter((name) => fs.existsSync(join(SNAPSHOTS, name, file)));
  const current = names.length > 1 ? basename(snapshotFolder()) : undefined;
  return names.find((name) => name === current) ?? names.sort((a, b) => usedMs(b) - usedMs(a))[0];
}

function snapshotNames() {
  return fs.existsSync(SNAPSHOTS) ? fs.readdirSync(SNAPSHOTS).filter((name) => /^[\da-f]{16}$/.test(name)) : [];
}

/** @param {string} file */
function readJson(file) {
  try {
    return JSON.parse(fs.readFileSync(file, 'utf8'));
  } catch {
    return null;
  }
}

/** @param {string} folder */
function inUse(folder) {
  touch(folder);
  setInterval(touch, HOUR_MS, folder).unref();
  return folder;
}

/**
 * Returns the folder of the current sources' snapshot, and makes it if it is missing. The tasks of a cluster job start
 * together in a shared clone, so one builds while the others wait.
 *
 * @param {() => Promise<void>} build
 * @returns {Promise<string>}
 */
async function currentSnapshot(build = buildWithNx) {
  for (;;) {
    const folder = snapshotFolder();
    if (fs.existsSync(folder)) return inUse(folder);
    const unlock = await lock();
    try {
      if (fs.existsSync(folder)) continue;
      await build();
      // Sources that were edited during the build are built again.
      if (snapshotFolder() === folder) copyBuild(folder);
    } finally {
      unlock();
    }
  }
}

function snapshotFolder() {
  return join(SNAPSHOTS, installedDigest(sourceDigest(ROOT, projectFolders(), SHARED_SOURCES)).slice(0, 16));
}

async function buildWithNx() {
  process.stderr.write('Building Circlet from its sources…\n');
  // The variables of an outer Nx describe its own task. Over ssh, the PATH may lack Node.
  const inherited = Object.entries(process.env).filter(([name]) => !/^NX_(?:TASK|TERMINAL|FORKED|STREAM)_/.test(name));
  const env = Object.fromEntries(
    inherited.map(([name, value]) => [
      name,
      /^path$/i.test(name) ? `${dirname(process.execPath)}${delimiter}${value}` : value,
    ]),
  );
  const manifest = createRequire(import.meta.url).resolve('nx/package.json');
  const { bin } = JSON.parse(fs.readFileSync(manifest, 'utf8'));
  const args = [join(dirname(manifest), bin.nx), 'run', 'circlet:build'];
  // If this process ignores a hang-up, so must the build.
  const detached = process.listenerCount('SIGHUP') > 0 && process.platform !== 'win32';
  const child = spawn(process.execPath, args, { cwd: ROOT, env, detached, stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', (text) => (output += text));
  const [code] = await once(child, 'close');
  if (code !== 0) throw new Error(`${output}The build failed.`);
}

/** @param {string} folder */
function copyBuild(folder) {
  for (const name of fs.readdirSync(SNAPSHOTS)) {
    const path = join(SNAPSHOTS, name);
    if (name === 'partial' || Date.now() - fs.statSync(path).mtimeMs > UNUSED_MS) fs.rmSync(path, { recursive: true });
  }
  const partial = join(SNAPSHOTS, 'partial');
  stageProgram(partial, ROOT);
  writeManifest(partial, { type: 'module', imports: { '#dist/*': './dist/*' } });
  fs.renameSync(partial, folder);
}

/** Waits for the lock, and returns a function that releases it. */
async function lock() {
  fs.mkdirSync(SNAPSHOTS, { recursive: true });
  for (;;) {
    try {
      fs.writeFileSync(LOCK, `${process.pid} ${hostname()}`, { flag: 'wx' });
      break;
    } catch (error) {
      if (error.code !== 'EEXIST') throw error;
      if (isAbandoned()) fs.rmSync(LOCK, { force: true });
      await sleep(500);
    }
  }
  const touching = setInterval(() => touch(LOCK), TOUCH_MS);
  return () => {
    clearInterval(touching);
    fs.rmSync(LOCK, { force: true });
  };
}

function isAbandoned() {
  try {
    const [pid, host] = fs.readFileSync(LOCK, 'utf8').split(' ');
    if (host === hostname()) process.kill(Number(pid), 0);
    return Date.now() - fs.statSync(LOCK).mtimeMs > ABANDONED_MS;
  } catch (error) {
    return error.code === 'ESRCH';
  }
}

/** @param {string} path */
function touch(path) {
  // A clone may be read-only.
  fs.utimes(path, new Date(), new Date(), () => undefined);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await currentSnapshot(async () => undefined);
