// The rule that decides between waiting, skipping and giving up, on a simulated clock.
import { mkdirSync, readdirSync, statSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { isPassingFault } from '@circlet/common/internal';
import { temporaryFolder } from '@circlet/testing/folders';
import * as fc from 'fast-check';
import { afterAll, afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { ImageLocation } from '../src/core/image-dataset.ts';
import type { DiskWatcher } from '../src/core/retry-read.ts';

vi.mock('node:timers/promises', () => ({ setTimeout: (ms: number) => new Promise((wake) => setTimeout(wake, ms)) }));
// The simulated clock would run on while a real call is pending.
vi.mock('node:fs/promises', async (original) => ({
  ...(await original<object>()),
  stat: (path: string) => Promise.resolve().then(() => statSync(path)),
  readdir: (path: string) => Promise.resolve().then(() => readdirSync(path)),
}));

beforeEach(() => {
  vi.resetModules();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance'] });
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '200');
});
afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
});
// The next test file must not get the modules that have the simulated clock and this file's watcher.
afterAll(() => void vi.resetModules());

const range = (count: number, first = 0) => Array.from({ length: count }, (_, at) => first + at);
const ALL = range(400);
const file = (item: number): ImageLocation => ({ kind: 'file', path: `${item}.png` });

/** Opens a data set of 400 images on a simulated disk. */
async function disk(watcher: Partial<DiskWatcher> = {}, locate = file) {
  const { FailedRead } = await import('../src/core/disk-faults.ts');
  const { ImageReads, SkippedRead } = await import('../src/core/read-or-skip.ts');
  const warnings: string[] = [];
  (await import('../src/core/retry-read.ts')).watchDisk({ warn: (text) => warnings.push(text), ...watcher });
  const locations = ALL.map(locate);
  const reads = new ImageReads(() => ({ items: locations, locate: (item) => locations[item]! }));
  const faults = new Map<ImageLocation, { untilMs: number; isMissing: boolean; error?: Error }>();
  const fail = (items: number[], seconds = Infinity, isMissing = false) =>
    items.forEach((item) => faults.set(locations[item]!, { untilMs: performance.now() + 1000 * seconds, isMissing }));
  async function once(location: ImageLocation) {
    await Promise.resolve();
    const fault = faults.get(location);
    if (fault === undefined || performance.now() >= fault.untilMs) return 'read';
    throw (fault.error ??= new FailedRead({ path: location.path, reason: 'EIO', isMissing: fault.isMissing }));
  }
  /** Reads images at once, and returns their outcomes and the time. */
  async function read(items: number[], maxBroken?: number) {
    const beginMs = performance.now();
    let outcomes: string[] | undefined;
    const all = items.map((item) =>
      reads
        .readOrSkip(
          locations[item]!,
          () => once(locations[item]!),
          once,
          maxBroken === undefined ? undefined : { limit: maxBroken, unread: new Map(), corrupt: [] },
        )
        .catch((error: Error) =>
          !isPassingFault(error) ? 'wrong' : error instanceof SkippedRead ? 'skipped' : error.name,
        ),
    );
    void Promise.all(all).then((each) => (outcomes = each));
    for (await vi.advanceTimersByTimeAsync(0); outcomes === undefined;) await vi.advanceTimersByTimeAsync(500);
    return { outcomes: [...new Set(outcomes)].sort().join(), seconds: (performance.now() - beginMs) / 1000 };
  }
  return { reads, fail, read, warnings };
}

const after = (outcomes: string, seconds: number) => ({ outcomes, seconds: expect.closeTo(seconds, -0.7) as number });

it.each([
  [4, 50, {}, after('read', 50)],
  [4, Infinity, {}, after('skipped', 60)],
  [4, Infinity, { isStopped: () => true }, after('DiskFaultError', 0)],
  [100, 190, {}, after('read', 190)],
  [100, Infinity, {}, after('skipped', 200)],
  [400, 190, {}, after('read', 190)],
  [400, Infinity, {}, after('DiskFaultError', 200)],
])('meets %i images that fail for %d s, with %o', async (count, seconds, watcher, expected) => {
  const { fail, read } = await disk(watcher);
  fail(range(count), seconds);
  expect(await read(range(4))).toEqual(expected);
});

it('waits once, and then skips up to the limit, wherever the images lie and however many are read at once', async () => {
  const scattered = fc.uniqueArray(fc.nat(399), { minLength: 1, maxLength: 30 });
  const regular = fc
    .tuple(fc.integer({ min: 1, max: 16 }), fc.constantFrom(1, 25))
    .map(([count, distance]) => range(count).map((at) => at * distance));
  const cases = fc.tuple(fc.oneof(scattered, regular), fc.constantFrom(1, 16), fc.constantFrom(0, 1));
  for (const [bad, atOnce, excess] of await fc.sample(cases, { numRuns: 20 })) {
    const { reads, fail, read } = await disk();
    reads.setPolicy({ limit: bad.length - excess, limitFlag: '--limit' });
    fail(bad);
    const results = [];
    for (let at = 0; at < bad.length; at += atOnce) results.push(await read(bad.slice(at, at + atOnce)));
    // The image that exceeds the limit gets the whole wait that it announces.
    expect(results.reduce((sum, { seconds }) => sum + seconds, 0)).toBeLessThan(205 + 200 * excess);
    expect(bad.filter((item) => reads.skipOf(file(item)))).toHaveLength(bad.length - excess);
    expect(results.at(-1)!.outcomes.includes('DiskFaultError')).toBe(excess > 0);
  }
});

it('waits out a fault rather than exceed the limit, which a loader may raise', async () => {
  const { reads, fail, read } = await disk();
  reads.setPolicy({ limit: 0, limitFlag: '--limit' });
  fail([1], 150);
  expect(await read([1])).toEqual(after('read', 150));
  fail([1]);
  expect(await read([1], /* maxBroken */ 1)).toEqual(after('skipped', 60));
});

it('loses no image to an outage after a bad sector, although the images return one by one', async () => {
  const { fail, read } = await disk();
  fail([1]);
  await read([1]);
  fail(ALL, 150);
  fail([5], 160);
  expect(await read([4, 5])).toEqual(after('read', 160));
});

it.each([5, 60, Infinity])('awaits a wide outage after a bad sector, with a patience of %d s', async (patience) => {
  const { reads, fail, read } = await disk();
  reads.setPolicy({ patience });
  fail([1]);
  await read([1]);
  fail(range(150, 2), 150);
  expect(await read([4, 5])).toEqual(after('read', 150));
});

it('has room for a bad sector once the images that used up the limit are back', async () => {
  const { reads, fail, read } = await disk();
  reads.setPolicy({ limit: 2 });
  fail([1, 2]);
  await read([1, 2]);
  fail([1, 2], 0);
  fail([3]);
  expect(await read([3])).toEqual(after('skipped', 0));
});

it('waits in full for a prepared set, although another reader has skipped the image early', async () => {
  const { reads, fail, read } = await disk();
  fail([1], 210);
  await read([1]);
  reads.setPolicy({ patience: Infinity });
  expect(await read([1])).toEqual(after('read', 150));
});

it('waits in full only once for the results that are kept, and announces each wait as it is', async () => {
  const { reads, fail, read, warnings } = await disk();
  reads.setPolicy({ patience: 5 });
  fail([1]);
  expect(await read([1])).toEqual(after('skipped', 5));
  for (const seconds of [200, 0]) {
    using _patience = reads.raisePatience(Infinity);
    expect(await read([1])).toEqual(after('skipped', seconds));
  }
  fail([1], 0);
  await read([1]);
  fail([2]);
  expect(await read([2])).toEqual(after('skipped', 5));
  reads.setPolicy({ limit: 1, limitFlag: '--limit' });
  fail([3], 20);
  expect(await read([3])).toEqual(after('read', 20));
  const [short, full] = ['5 s, or 3 min 20 s', '3 min 20 s'];
  expect(warnings.flatMap((text) => /up to (.* s)\b/.exec(text)?.[1] ?? [])).toEqual([short, full, short, full]);
});

it('keeps data sets apart, unless they are trained together', async () => {
  const [first, other, joined] = [await disk(), await disk(), await disk()];
  joined.reads.shareWith(first.reads);
  for (const { fail } of [first, other, joined]) fail([1, 2]);
  await first.read([1]);
  expect([await other.read([2]), await joined.read([2])]).toEqual([after('skipped', 60), after('skipped', 0)]);
});

it.each([
  ['files', 'a', 100, after('skipped', 1)],
  ['all files of a class', 'emptied', 100, after('skipped', 1)],
  ['a class', 'gone', 100, after('skipped', 1)],
  ['the files of an empty mount point', 'empty', 100, after('read', 150)],
  ['the classes of an empty mount point', 'empty/a', 100, after('read', 150)],
  ['the whole data set', 'gone', 400, after('read', 150)],
])('tells a deletion from an unmounted disk, if %s are missing', async (_what, parent, count, expected) => {
  await using folder = await temporaryFolder();
  for (const name of ['a/kept', 'empty', 'emptied']) mkdirSync(join(folder.path, name), { recursive: true });
  for (const name of ['a', 'empty']) utimesSync(join(folder.path, name), 1, 1);
  const { fail, read } = await disk({}, (item) => ({ kind: 'file', path: join(folder.path, parent, `${item}.png`) }));
  fail(range(count), 150, /* isMissing */ true);
  expect(await read(range(4))).toEqual(expected);
});

it('names a skipped image once, tries it again without a wait, and forgets the skip when it is read', async () => {
  const { reads, fail, read, warnings } = await disk();
  fail([0]);
  await read([0]);
  const first = reads.lastSkip();
  expect(await read([0])).toEqual(after('skipped', 0));
  expect(reads.lastSkip()).not.toBe(first);
  expect(warnings.filter((text) => text.startsWith('Skipped'))).toEqual([expect.stringMatching(/0\.png.*EIO/)]);
  expect([reads.skipOf(file(0))?.reason, reads.skipOf(file(1))]).toEqual(['EIO', undefined]);
  fail([0], 0);
  await read([0]);
  fail([0], 50);
  expect(await read([0])).toEqual(after('read', 50));
});

it.each<[string, (at: number) => object]>([
  ['a plugin', (id) => ({ kind: 'plugin', path: 'source', id: String(id) })],
  ['a zip file', (at) => ({ kind: 'zip', path: 'a.zip', headerOffset: 100 * at })],
  ['a RecordIO file', (at) => ({ kind: 'recordio', path: 'train.rec', offset: 100 * at })],
])('tells the images of %s apart', async (_what, locate) => {
  const { reads, fail, read } = await disk({}, locate as typeof file);
  reads.setPolicy({ limit: 1, limitFlag: '--limit' });
  fail([1, 2]);
  expect(await read([1, 2])).toEqual(after('DiskFaultError,skipped', 200));
});

it('lets the error of a corrupt image pass at once, and does not count it against the disk', async () => {
  const { reads } = await disk();
  const corrupt = new Error('no PNG');
  const read = () => Promise.reject(corrupt);
  await expect(reads.readOrSkip(file(0), read, read)).rejects.toBe(corrupt);
  expect(reads.lastSkip()).toBeUndefined();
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
    vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '100');
    const shown: boolean[] = [];
    await disk({ onWait: (fault) => shown.push(fault !== null) });
    const { retryScan } = await import('../src/core/retry-read.ts');
    const beginMs = performance.now();
    const elapsed = () => (performance.now() - beginMs) / 1000;
    let outcomes: string | undefined;
    void retryScan('images', async () => {
      await new Promise((wake) => setTimeout(wake, 1000 * scanSeconds));
      if (elapsed() < seconds) throw Object.assign(new Error('i/o error'), { code: 'EIO' });
      return 'scanned';
    })
      .catch((error: Error) => error.name)
      .then((outcome) => (outcomes = outcome));
    while (outcomes === undefined && elapsed() < 1_000) await vi.advanceTimersByTimeAsync(250);
    expect({ outcomes, seconds: elapsed() }).toEqual(end);
    expect(shown.slice(-2)).toEqual([true, false]);
  },
);
