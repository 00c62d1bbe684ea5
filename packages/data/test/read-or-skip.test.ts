// The rule that decides between waiting, skipping and giving up, on a simulated clock.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { isPassingFault } from '@circlet/common/internal';
import { temporaryFolder } from '@circlet/testing/folders';
import { afterAll, afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { ImageLocation } from '../src/core/image-dataset.ts';
import type { DiskWatcher } from '../src/core/retry-read.ts';

vi.mock('node:timers/promises', () => ({ setTimeout: (ms: number) => new Promise((wake) => setTimeout(wake, ms)) }));

beforeEach(() => {
  vi.resetModules();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance'] });
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '100');
});
afterEach(() => void (vi.useRealTimers(), vi.unstubAllEnvs()));
// The next test file must not get the modules that have the simulated clock and this file's watcher.
afterAll(() => void vi.resetModules());

const file = (number: number): ImageLocation => ({ kind: 'file', path: `${number}.png` });
const record = (offset: number): ImageLocation => ({ kind: 'recordio', path: 'train.rec', offset });
const files = (count: number, first = 0) => Array.from({ length: count }, (_, at) => file(first + at));

async function disk(watcher: Partial<DiskWatcher> = {}) {
  const { FailedRead } = await import('../src/core/disk-faults.ts');
  const rule = await import('../src/core/read-or-skip.ts');
  const warnings: string[] = [];
  (await import('../src/core/retry-read.ts')).watchDisk({ warn: (text) => warnings.push(text), ...watcher });
  /** Reads images at once, each of which fails for its number of seconds. Returns their outcomes, and the time. */
  async function read(locations: ImageLocation[], seconds: number | number[], isMissing = false) {
    const beginMs = performance.now();
    const elapsed = () => (performance.now() - beginMs) / 1000;
    let outcomes: string[] | undefined;
    const reads = locations.map((location, at) =>
      rule
        .readOrSkip(location, async () => {
          await Promise.resolve();
          if (elapsed() >= (typeof seconds === 'number' ? seconds : seconds[at]!)) return 'read';
          throw new FailedRead({ path: location.path, reason: 'EIO', isMissing });
        })
        .catch((error: Error) => (error instanceof rule.SkippedRead ? 'skipped' : error.name)),
    );
    void Promise.all(reads).then((all) => (outcomes = all));
    for (await vi.advanceTimersByTimeAsync(0); outcomes === undefined;) await vi.advanceTimersByTimeAsync(250);
    return { outcomes: [...new Set(outcomes)].join(), seconds: elapsed() };
  }
  return { ...rule, read, warnings };
}

const after = (outcomes: string, seconds: number) => ({ outcomes, seconds: expect.closeTo(seconds, -0.5) as number });

it.each([
  [1, 90, {}, after('read', 90)],
  [3, Infinity, {}, after('skipped', 100)],
  [4, Infinity, {}, after('DiskFaultError', 100)],
  [3, Infinity, { isTraining: true }, after('skipped', 10)],
  [4, 90, { isTraining: true }, after('read', 90)],
  [4, Infinity, { isTraining: true }, after('DiskFaultError', 100)],
  [1, Infinity, { isStopped: () => true }, after('DiskFaultError', 0)],
])('meets %i images that fail for %d s, with %o', async (count, seconds, watcher, expected) => {
  expect(await (await disk(watcher)).read(files(count), seconds)).toEqual(expected);
});

it('skips a bad sector after two minutes, but waits out a longer outage', async () => {
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '');
  const { read } = await disk();
  expect(await read(files(4), 500)).toEqual(after('read', 500));
  expect(await read(files(3), Infinity)).toEqual(after('skipped', 120));
  await read(files(64, 100), 0);
  // A reader that takes one image at a time sees a server's outage only in the second image.
  expect(await read([file(10)], Infinity)).toEqual(after('skipped', 120));
  expect(await read([file(11)], 500)).toEqual(after('read', 500));
});

it('skips a deleted file soon, but waits for an unmounted disk', async () => {
  const { read } = await disk();
  expect(await read(files(4), 50, /* isMissing */ true)).toEqual(after('read', 50));
  expect(await read(files(1), Infinity, /* isMissing */ true)).toEqual(after('skipped', 1));
});

it.each([
  ['files', 'a', { isTraining: true }, 'skipped'],
  ['a class', 'gone', { isTraining: true }, 'skipped'],
  ['the files of an empty mount point', 'empty', { isTraining: true }, 'DiskFaultError'],
  ['the classes of an empty mount point', 'empty/a', { isTraining: true }, 'DiskFaultError'],
  ['the whole data set', 'gone/a', { isTraining: true }, 'DiskFaultError'],
  ['files outside of training', 'a', {}, 'DiskFaultError'],
])('waits once if %s stay missing', async (_what, parent, watcher, outcome) => {
  await using folder = await temporaryFolder();
  for (const name of ['a/kept', 'empty']) mkdirSync(join(folder.path, name), { recursive: true });
  const missing = (first: number) =>
    files(9, first).map((each) => ({ ...each, path: join(folder.path, parent, each.path) }));
  const { read } = await disk(watcher);
  expect(await read(missing(0), Infinity, /* isMissing */ true)).toEqual(after(outcome, 100));
  expect(await read(missing(9), Infinity, /* isMissing */ true)).toEqual(
    after(outcome, outcome === 'skipped' ? 0 : 100),
  );
});

it('does not take files for deleted if their folder cannot be listed', async () => {
  const { read } = await disk({ isTraining: true });
  const missing = files(9).map((each) => ({ ...each, path: join(import.meta.filename, each.path) }));
  expect((await read(missing, Infinity, /* isMissing */ true)).outcomes).toBe('DiskFaultError');
});

it('does not skip the last images of an outage', async () => {
  const { read } = await disk({ isTraining: true });
  expect(await read(files(4), [50, 50, 50, 55])).toEqual(after('read', 55));
});

it('counts the small images of one sector once', async () => {
  const { read } = await disk();
  expect((await read([0, 500, 1_000, 1_500, 2_000].map(record), Infinity)).outcomes).toBe('skipped');
  await read(files(64), 0);
  expect(
    (
      await read(
        [1, 2, 3, 4].map((sector) => record(4_096 * sector)),
        Infinity,
      )
    ).outcomes,
  ).toBe('DiskFaultError');
});

it.each([
  [63, 'DiskFaultError'],
  [64, 'skipped'],
])('counts a skipped image until 64 reads have succeeded: after %i, a fourth is %s', async (numReads, outcome) => {
  const { read } = await disk();
  await read(files(3), Infinity);
  await read(files(numReads, 100), 0);
  expect(await read([file(3)], Infinity)).toEqual(after(outcome, 100));
});

it('waits once in all for a reader that takes one image at a time, and again for its next call', async () => {
  const { read } = await disk();
  const results = [];
  for (const location of files(5)) results.push(await read([location], Infinity));
  const atOnce = [after('skipped', 0), after('skipped', 0), after('DiskFaultError', 0)];
  expect(results).toEqual([after('skipped', 100), ...atOnce, after('DiskFaultError', 100)]);
});

it('names a skipped image once, tries it again without a wait, and forgets the skip when it is read', async () => {
  const { read, warnings, skipOf, lastSkip } = await disk();
  await read([file(0)], Infinity);
  const first = lastSkip();
  await read([file(1)], 0);
  expect(await read([file(0)], Infinity)).toEqual(after('skipped', 0));
  expect(lastSkip()).not.toBe(first);
  expect(warnings.filter((text) => text.startsWith('Skipped'))).toEqual([expect.stringMatching(/0\.png.*EIO/)]);
  expect([skipOf(file(0))?.reason, skipOf(file(1))]).toEqual(['EIO', undefined]);
  await read([file(0)], 0);
  expect(await read([file(0)], 50)).toEqual(after('read', 50));
});

it.each<[string, (at: number) => object]>([
  ['a plugin', (id) => ({ kind: 'plugin', path: 'source', id: String(id) })],
  ['a zip file', (at) => ({ kind: 'zip', path: 'a.zip', headerOffset: 4_096 * at })],
])('tells the images of %s apart, and so waits for an outage of four', async (_what, locate) => {
  const { read } = await disk({ isTraining: true });
  expect(await read([0, 1, 2, 3].map(locate) as ImageLocation[], 50)).toEqual(after('read', 50));
});

it('warns at the first skip, which is a passing fault and says how long it has waited', async () => {
  const { read, warnings, skipOf, readOrSkip } = await disk();
  await vi.advanceTimersByTimeAsync(500_000);
  await read([file(0)], Infinity, /* isMissing */ true);
  expect(warnings.at(-1)).toMatch(/^Skipped "0\.png"/);
  expect(skipOf(file(0))?.message).toMatch(/ for 1(\.\d+)? s\b/);
  const failing = () => Promise.reject(errorWith({ code: 'EIO' }));
  expect(await readOrSkip(file(0), failing).catch(isPassingFault)).toBe(true);
});

it('lets the error of a corrupt image pass at once, and does not count it against the disk', async () => {
  const { read, readOrSkip } = await disk({ isTraining: true });
  const corrupt = new Error('no PNG');
  for (const location of files(4))
    await expect(readOrSkip(location, () => Promise.reject(corrupt))).rejects.toBe(corrupt);
  expect(await read([file(9)], Infinity)).toEqual(after('skipped', 10));
});

const errorWith = (fields: object) => Object.assign(new Error('failed'), fields);

it.each([
  [true, errorWith({ code: 'ECONNRESET' })],
  [true, new TypeError('fetch failed', { cause: errorWith({ code: 'UND_ERR_CONNECT_TIMEOUT' }) })],
  [true, new DOMException('The operation timed out', 'TimeoutError')],
  [false, errorWith({ code: 'ENOENT' })],
  [false, errorWith({ code: 'ERR_INVALID_URL' })],
  [false, new Error('EIO: i/o error')],
])("takes a plugin's error for the disk's by its type alone: %s in row %$", async (isFault, error) => {
  const { diskFaultOf } = await import('../src/core/disk-faults.ts');
  expect(diskFaultOf(error) !== null).toBe(isFault);
});

it.each([
  ['a brief outage', 0, 90, after('scanned', 90)],
  ['a lasting outage', 0, Infinity, after('DiskFaultError', 100)],
  // An attempt that runs for a while shows that the disk was back, so the first few begin a new wait.
  [
    'a file that always fails late',
    10,
    Infinity,
    { outcomes: 'DiskFaultError', seconds: expect.closeTo(170, -2) as number },
  ],
])(
  'a scan of the whole data set starts over, and waits out %s only up to the limit',
  async (_what, scanSeconds, seconds, end) => {
    const shown: boolean[] = [];
    await disk({ onWait: (fault) => shown.push(fault !== null) });
    const { retryScan } = await import('../src/core/retry-read.ts');
    const beginMs = performance.now();
    const elapsed = () => (performance.now() - beginMs) / 1000;
    let outcomes: string | undefined;
    void retryScan('images', async () => {
      await new Promise((wake) => setTimeout(wake, 1000 * scanSeconds));
      if (elapsed() < seconds) throw Object.assign(new Error('stale file handle'), { code: 'ESTALE' });
      return 'scanned';
    })
      .catch((error: Error) => error.name)
      .then((outcome) => (outcomes = outcome));
    while (outcomes === undefined && elapsed() < 1_000) await vi.advanceTimersByTimeAsync(250);
    expect({ outcomes, seconds: elapsed() }).toEqual(end);
    expect(shown.slice(-2)).toEqual([true, false]);
  },
);
