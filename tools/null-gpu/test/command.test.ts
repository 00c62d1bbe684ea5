import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { locateRuntime } from '@circlet/tensorflow';
import { expect, it } from 'vitest';
import { readLogs } from '../src/index.ts';
import { temporaryFolder, WORKSPACE } from './support/run.ts';

/** Runs the built command as a developer does, outside the null GPU of the tests. */
function nullGpu(args: readonly string[], env: Record<string, string> = {}) {
  const main = join(WORKSPACE, 'tools/null-gpu/dist/main.js');
  return spawnSync(process.execPath, [main, ...args], { env: { ...process.env, ...env }, encoding: 'utf8' });
}

/** Returns the environment of a user whose cache is in a folder. */
function userWithCache(folder: string): Record<string, string> {
  return { XDG_CACHE_HOME: folder, NULL_GPU_HOME: '' };
}

it('runs a command, keeps its log and passes on its exit code', () => {
  const log = join(temporaryFolder(), 'log');
  const devices = join(import.meta.dirname, 'support/devices.mjs');
  const { status, stdout } = nullGpu(['--gpus=2', `--log=${log}`, '--', process.execPath, devices]);
  expect({ status, stdout }).toEqual({ status: 0, stdout: '["CPU","GPU","GPU"]' });
  expect(readLogs(log).map(({ gpus }) => gpus)).toEqual([[0, 1]]);
  expect(nullGpu(['--', 'sh', '-c', 'exit 7']).status).toBe(7);
});

it.each(['--gpus=17', '--compute-capability=hopper', '--colour'])('refuses %s', (flag) => {
  const { status, stderr } = nullGpu([flag]);
  expect(status).toBe(2);
  expect(stderr).toContain(flag.split('=')[0]);
});

it('says that gcc is missing before it downloads anything', () => {
  const cache = temporaryFolder();
  const { status, stderr } = nullGpu([], { ...userWithCache(cache), PATH: cache });
  expect(status).toBe(2);
  expect(stderr).toContain('gcc');
  expect(readdirSync(cache)).toEqual([]);
});

it('says what to do if the cache cannot be written', () => {
  const file = join(temporaryFolder(), 'file');
  writeFileSync(file, '');
  const { status, stderr } = nullGpu([], userWithCache(file));
  expect(status).toBe(2);
  expect(stderr).toContain('XDG_CACHE_HOME');
});

it("reuses the user's GPU build, and leaves the user's choice of the CPU build alone", () => {
  const cache = temporaryFolder();
  const builds = join(cache, 'circlet/tensorflow');
  const gpuBuild = realpathSync(dirname(locateRuntime().directory));
  mkdirSync(builds, { recursive: true });
  symlinkSync(gpuBuild, join(builds, basename(gpuBuild)));
  writeFileSync(join(builds, 'selected-linux-x64'), 'cpu\n');
  const before = readdirSync(builds);

  // With this setting of pip, a download would fail.
  expect(nullGpu(['--', 'nvidia-smi', '-L'], { ...userWithCache(cache), PIP_NO_INDEX: '1' }).status).toBe(0);
  expect(readdirSync(builds)).toEqual(before);
  // An ordinary run still wants the CPU build, which this cache does not have.
  expect(() => locateRuntime(join(cache, 'circlet'))).toThrow(expect.objectContaining({ name: 'RuntimeMissingError' }));
});
