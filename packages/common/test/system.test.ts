import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@circlet/testing/folders';
import { afterEach, expect, it, vi } from 'vitest';
import { followLatest, linkFolder, processInfo, tryFileLock } from '../src/system/index.ts';

afterEach(() => vi.restoreAllMocks());

it.each([true, false])('moves `latest` from run to run, where links exist: %s', async (hasLinks) => {
  await using runs = await temporaryFolder();
  if (!hasLinks) vi.spyOn(fs, 'symlinkSync').mockImplementation(() => expect.unreachable());
  for (const name of ['first', 'second']) {
    fs.mkdirSync(join(runs.path, name));
    fs.writeFileSync(join(runs.path, name, 'model'), name);
    linkFolder(join(runs.path, name), join(runs.path, 'latest'));
    expect(fs.readFileSync(followLatest(join(runs.path, 'latest/model')), 'utf8')).toBe(name);
  }
  expect(fs.readdirSync(runs.path)).toEqual(['first', 'latest', 'second']);
});

it('keeps a folder that a copy has made of the link', async () => {
  await using runs = await temporaryFolder();
  for (const name of ['latest/old', 'run/new']) fs.mkdirSync(join(runs.path, name), { recursive: true });
  linkFolder(join(runs.path, 'run'), join(runs.path, 'latest'));
  const contents = fs.readdirSync(runs.path).flatMap((name) => fs.readdirSync(followLatest(join(runs.path, name))));
  expect(contents).toEqual(['new', 'old', 'new']);
});

it.each(['', '..', '/', 'missing'])('does not follow a file `latest` that says "%s"', async (text) => {
  await using runs = await temporaryFolder();
  const latest = join(runs.path, 'latest');
  fs.writeFileSync(latest, text);
  expect(followLatest(latest)).toBe(latest);
});

it.each(process.platform === 'linux' ? (['linux', 'darwin'] as const) : [process.platform])(
  'describes a process until it ends, as on %s',
  async (platform) => {
    const word = 'x'.repeat(300);
    const child = spawn(process.execPath, ['-e', 'console.log(); process.stdin.resume()', word]);
    await once(child.stdout, 'data');
    const info = processInfo(child.pid as number, platform);
    child.kill();
    await once(child, 'exit');
    expect(info).toMatchObject({ parent: process.pid, command: expect.stringContaining(word) as string });
    expect(processInfo(child.pid as number, platform)).toBeNull();
  },
);

it('holds a lock until its file is closed', async () => {
  await using folder = await temporaryFolder();
  const first = fs.openSync(join(folder.path, 'lock'), 'a+');
  await using second = await fs.promises.open(join(folder.path, 'lock'), 'a+');
  expect([tryFileLock(first), tryFileLock(second.fd)]).toEqual([true, false]);
  fs.closeSync(first);
  expect(tryFileLock(second.fd)).toBe(true);
});
