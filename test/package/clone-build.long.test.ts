import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { type Place, temporaryPlace } from '../e2e/support/place.ts';
import { start, workspace } from '../e2e/support/program.ts';

const { sourceDigest } = (await import(join(workspace, 'tools/nx-plugin/source-digest.mjs'))) as {
  sourceDigest: (root: string, projects: string[], more?: string[], options?: object) => string;
};

function write({ path }: Place, files: Record<string, string>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(path, name)), { recursive: true });
    writeFileSync(join(path, name), text);
  }
}

/** This program stands in for Nx. Like it, it deletes `dist` before it writes it. */
const BUILD = `const fs = require('node:fs');
fs.appendFileSync('builds', 'built\\n');
fs.rmSync('packages/circlet/dist', { recursive: true, force: true });
setTimeout(() => fs.cpSync('packages/circlet/src', 'packages/circlet/dist', { recursive: true }), 300);`;

/** The program waits for its input to end, and only then loads its second file. */
const MAIN = `console.log('started');
process.stdin.resume().on('end', async () => console.log((await import('./late.js')).default));`;

it('builds a clone once for tasks that start together, and never disturbs one that runs', async () => {
  using place = temporaryPlace();
  write(place, {
    'nx.json': '',
    'package.json': '{ "workspaces": ["packages/*"] }',
    'node_modules/nx/package.json': '{ "bin": { "nx": "nx.cjs" } }',
    'node_modules/nx/nx.cjs': BUILD,
    'packages/circlet/package.json': '{ "type": "module" }',
    'packages/circlet/src/main.js': MAIN,
    'packages/circlet/src/late.js': 'export default "first"',
  });
  for (const folder of ['packages/circlet/bin', 'packages/circlet/scripts', 'tools/nx-plugin'])
    cpSync(join(workspace, folder), join(place.path, folder), { recursive: true });
  const task = async (args: string[] = [], env = {}) => {
    const program = start(process.execPath, ['packages/circlet/bin/circlet.js', ...args], { cwd: place.path, env });
    await program.printed(/started/);
    return async () => {
      program.child.stdin?.end();
      return (await program.ended).stdout;
    };
  };

  const running = await Promise.all(Array.from({ length: 8 }, () => task()));
  expect(readFileSync(join(place.path, 'builds'), 'utf8')).toBe('built\n');

  const [build] = readdirSync(join(place.path, 'node_modules/.cache/circlet'));

  // A killed build has left its lock. Linux allows no process ID above 2^22.
  write(place, {
    'node_modules/.cache/circlet/build.lock': `${2 ** 23} ${hostname()}`,
    'packages/circlet/src/late.js': 'export default "second"',
  });
  // A restarted task and a failover keep their job's build, and a stop waits for no new one.
  write(place, {
    [`node_modules/.cache/circlet/${build}/dist/node_modules/@circlet/worker/dist/code.json`]: '{ "sources": "abcd" }',
    [`node_modules/.cache/circlet/${build}/dist/node_modules/@circlet/coordinator/dist/cli/commands/stop.js`]: '',
    'runs/latest/run.json': JSON.stringify({ build }),
    'runs/a/run.json': '{ "codeHash": "abc" }',
  });
  expect(await (await task([], { CIRCLET_BUILD: build }))()).toContain('first');
  expect(await (await task(['stop']))()).toContain('first');
  expect(await (await task(['take-over']))()).toContain('first');
  expect(await (await task(['take-over', '--quiet', 'runs/a']))()).toContain('first');
  expect(readFileSync(join(place.path, 'builds'), 'utf8')).toBe('built\n');
  expect(await (await task())()).toContain('second');
  rmSync(join(place.path, 'packages/circlet/dist'), { recursive: true });
  for (const finish of running) expect(await finish()).toContain('first');
  expect(readdirSync(join(place.path, 'node_modules/.cache/circlet'))).toHaveLength(2);
});

it('gives checkouts of the same sources one digest, whatever their line endings and other files', () => {
  using unix = temporaryPlace();
  using windows = temporaryPlace();
  write(unix, { 'loss/src/a/loss.ts': 'const m = 1;\n', 'loss/package.json': '{}\n' });
  write(windows, { 'loss/package.json': '{}\r\n', 'loss/src/a/loss.ts': 'const m = 1;\r\n' });
  write(windows, { 'loss/dist/old.js': '', 'loss/src/.DS_Store': '', 'loss/src/a/loss.ts~': '', 'loss/test/a.ts': '' });
  const digest = sourceDigest(unix.path, ['loss']);
  expect(sourceDigest(windows.path, ['loss'])).toBe(digest);
  write(windows, { 'loss/src/a/loss.ts': 'const m = 5;\r\n' });
  expect(sourceDigest(windows.path, ['loss'])).not.toBe(digest);
});

it('keeps the code hash through a release, which raises the versions after it has packed the program', () => {
  using place = temporaryPlace();
  const hashOf = (manifest: object): string => {
    write(place, { 'common/package.json': JSON.stringify(manifest) });
    return sourceDigest(place.path, ['common'], [], { withoutVersions: true });
  };
  expect(hashOf({ version: '0.3.1', type: 'module' })).toBe(hashOf({ version: '0.3.0', type: 'module' }));
  expect(hashOf({ version: '0.3.0', type: 'commonjs' })).not.toBe(hashOf({ version: '0.3.0', type: 'module' }));
});
