import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { appendRecord, backgroundLog, backgroundWriter, writesDone } from '../src/background-writes.ts';
import { guardFolder } from '../src/guarded-files.ts';

let folder = '';
beforeEach(() => (folder = fs.mkdtempSync(join(tmpdir(), 'circlet-background-'))));
afterEach(() => fs.rmSync(folder, { recursive: true }));

const nextTurn = () => new Promise(setImmediate);

it('keeps writes an interval apart, except for one that is awaited', async () => {
  const write = vi.fn(() => Promise.resolve());
  const start = backgroundWriter(join(folder, 'file'), write, undefined, 3_600_000);
  await start();
  void start();
  await nextTurn();
  expect(write).toHaveBeenCalledTimes(1);
  await writesDone(folder);
  expect(write).toHaveBeenCalledTimes(2);
});

it('has one write under way, and lets all later calls share the next', async () => {
  const ends: (() => void)[] = [];
  const write = backgroundWriter(join(folder, 'file'), () => new Promise((resolve) => ends.push(resolve)));
  const first = write();
  await nextTurn();
  const done = vi.fn();
  void Promise.race([write(), write(), write(), writesDone(folder)]).then(done);
  await Promise.all([nextTurn(), writesDone(`${folder}-2`)]);
  expect(ends).toHaveLength(1);
  ends[0]!();
  await first.then(nextTurn);
  expect(done).not.toHaveBeenCalled();
  ends[1]!();
  await writesDone(folder).then(nextTurn);
  expect([ends.length, done.mock.calls.length]).toEqual([2, 1]);
});

it('keeps up to 8 MiB of a log that cannot be written, and reports each outage once', async () => {
  const [run, onFailing] = [join(folder, 'run'), vi.fn()];
  const append = backgroundLog(join(run, 'log'), onFailing);
  const log = (text: string) => {
    append(text);
    return writesDone(folder);
  };
  for (const digit of '0123456789') await log(digit.repeat(2 ** 20));
  fs.mkdirSync(run);
  await log('dropped');
  await log('!');
  expect(
    fs
      .readFileSync(join(run, 'log'), 'utf8')
      .replaceAll(/(\d)\1{1023}/g, '$1')
      .replaceAll(/(\d)\1+/g, '$1'),
  ).toBe('01234567!');
  fs.rmSync(run, { recursive: true });
  await log('late');
  expect(onFailing).toHaveBeenCalledTimes(2);
});

it('leaves no half record in a log when the disk is full', async () => {
  const path = join(folder, 'log');
  await appendRecord(path, 'old');
  await using file = await fs.promises.open(path);
  using append = vi.spyOn(Object.getPrototypeOf(file) as typeof file, 'appendFile');
  append.mockImplementationOnce(() => {
    fs.appendFileSync(path, ', ha');
    return Promise.reject(new Error('ENOSPC'));
  });
  await expect(appendRecord(path, ', half')).rejects.toThrow('ENOSPC');
  await appendRecord(path, ', whole');
  expect(fs.readFileSync(path, 'utf8')).toBe('old, whole');
});

it('appends nothing if the run is taken over while the log is being opened', async () => {
  const path = join(folder, 'log');
  // Opening creates the file, so from then on this process has lost the run.
  const assertMayWrite = () => {
    if (fs.existsSync(path)) throw new Error('superseded');
  };
  using _fence = guardFolder(folder, { assertMayWrite });
  await expect(appendRecord(path, 'late')).rejects.toThrow('superseded');
  expect(fs.readFileSync(path, 'utf8')).toBe('');
});
