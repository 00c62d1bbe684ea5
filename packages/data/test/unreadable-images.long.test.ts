// The invariants of the rule for unreadable images. The real loader and readers meet a simulated disk, on a simulated clock.
import * as fc from 'fast-check';
import { afterEach, expect, it, vi } from 'vitest';
import type { DiskFault } from '../src/core/disk-faults.ts';
import type { ImageDataset, ImageLocation } from '../src/core/image-dataset.ts';
import type { PoolJob } from '../src/decoder/pool.ts';

interface Disk {
  readonly faultOf: (location: ImageLocation) => DiskFault | null;
  readonly isCorrupt: (location: ImageLocation) => boolean;
  readonly read: (location: ImageLocation) => Promise<void>;
}
let disk: Disk;

vi.mock('node:timers/promises', () => ({ setTimeout: (ms: number) => new Promise((wake) => setTimeout(wake, ms)) }));
// The folder of a missing file has just changed.
vi.mock('node:fs/promises', async (original) => ({
  ...(await original<object>()),
  stat: () => Promise.resolve({ mtimeMs: Infinity }),
}));
vi.mock('../src/image/read-stored.ts', () => ({ probeImage: (location: ImageLocation) => disk.read(location) }));
vi.mock('../src/decoder/pool.ts', () => {
  const failureOf = ({ slot, location }: PoolJob) => {
    const fault = disk.faultOf(location);
    return fault !== null || disk.isCorrupt(location) ? [{ slot, reason: fault?.reason ?? 'no PNG', fault }] : [];
  };
  return { decoderPool: () => ({ decode: (jobs: PoolJob[]) => Promise.resolve(jobs.flatMap(failureOf)) }) };
});
afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
});

const [FULL_WAIT, LIMIT, BATCH, FIRST_LATER] = [100, 20, 8, 640];
/** A command with a flag for its limit reads through a loader, and counts corrupt images too. */
const COMMANDS = {
  training: ['repeated', '--set=data.maxBroken=N'],
  'final score': ['final', '--set=data.maxBroken=N'],
  whitening: ['mendable', '--set=data.maxBroken=N'],
  deterministic: ['final', '--set=data.maxBroken=N'],
  embed: ['mendable', '--max-broken=N'],
  prepare: ['final', null],
  'index add': ['mendable', null],
  identify: ['repeated', null],
} as const;

interface Case {
  readonly command: keyof typeof COMMANDS;
  readonly failing: readonly [numFailing: number, numImages: number];
  readonly seconds: number;
  readonly reason: 'EIO' | 'ENOENT';
  readonly numCorrupt: number;
  /** The failing images are neighbours if this is 1. The corrupt ones come before or after them. */
  readonly stride: number;
  /** A second fault withholds every `distance`th of 80 images, from the moment at which the reader comes to them. */
  readonly later?: { readonly seconds: number; readonly distance: number };
}

async function play(
  { command, failing: [numFailing, length], seconds, reason, numCorrupt, stride, later }: Case,
  limit = LIMIT,
  wait: number | 'skip' = FULL_WAIT,
) {
  const { FailedRead, throwIfStorageFault } = await import('../src/core/disk-faults.ts');
  const { PATIENCE, readsOf } = await import('../src/core/read-or-skip.ts');
  const { watchDisk } = await import('../src/core/retry-read.ts');
  const { imageLoader } = await import('../src/loader/image-loader.ts');
  vi.useFakeTimers({ toFake: ['setTimeout', 'performance'] });
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', String(wait));
  const beginMs = performance.now();
  const now = () => (performance.now() - beginMs) / 1000;
  const placeOf = ({ path }: ImageLocation) => (Number(path) * stride) % length;
  const fault = { path: 'photo', reason, isMissing: reason === 'ENOENT' };
  const failedRead = new FailedRead(fault);
  let laterEnd = 0;
  const isAway = (offset: number) => now() < laterEnd && offset >= 0 && offset < 80 && offset % later!.distance === 0;
  disk = {
    faultOf: (location) =>
      (placeOf(location) < numFailing && now() < seconds) || isAway(Number(location.path) - FIRST_LATER) ? fault : null,
    isCorrupt: (location) => placeOf(location) >= length - numCorrupt,
    read: (location) => (disk.faultOf(location) === null ? Promise.resolve() : Promise.reject(failedRead)),
  };
  const [announced, skips]: [number[], number[]] = [[], []];
  let promisedSeconds: number | undefined;
  using _watch = watchDisk({
    warn(text) {
      (text.startsWith('Skipped') ? skips : announced).push(now());
      const [wait, minutes = 0, rest = 0] = /up to (?:(\d+) min )?(\d+) s/.exec(text) ?? [];
      if (wait !== undefined) promisedSeconds ??= 60 * Number(minutes) + Number(rest);
    },
  });
  const items = Array.from({ length }, (_, id) => ({ id: String(id), classIndex: 0 }));
  const locate = (item: number): ImageLocation => ({ kind: 'file', path: String(item) });
  const dataset = { items, classes: ['a'], locate } as unknown as ImageDataset;
  const [patience, limitFlag] = COMMANDS[command];
  // A run raises its training's patience for the results that it keeps.
  const endsRun = command === 'final score' || command === 'whitening';
  readsOf(dataset).setPolicy({ patience: PATIENCE[endsRun ? 'repeated' : patience], limit, limitFlag });
  using _patience = endsRun ? readsOf(dataset).raisePatience(PATIENCE[patience]) : null;
  const replaced: number[] = [];
  const loader = imageLoader(dataset, {
    shape: { height: 1, width: 1, channels: 1 },
    seed: 1,
    maxBroken: limit,
    prefetch: 0,
  });
  const read = (location: ImageLocation) =>
    readsOf(dataset)
      .readOrSkip(location, () => disk.read(location), disk.read)
      .catch(throwIfStorageFault);
  async function readAll() {
    for (let first = 0; first < length; first += BATCH) {
      if (first === FIRST_LATER && later !== undefined) laterEnd = now() + later.seconds;
      const batch = items.slice(first, first + BATCH).map(({ id }) => Number(id));
      await (limitFlag === null
        ? Promise.all(batch.map(locate).map(read))
        : loader
            .load({ items: Int32Array.from(batch), augment: null })
            .then((loaded) => replaced.push(...batch.filter((item, at) => loaded.items[at] !== item))));
    }
    return null;
  }
  const ended = readAll()
    .catch((error: Error) => error)
    .then((error) => {
      // A cache keeps the replacements of these images.
      const keptIntact = replaced.filter((item) => loader.isUnusable?.(item) && !disk.isCorrupt(locate(item)));
      return { error, end: now(), announced, skips, promisedSeconds, keptIntact };
    });
  await vi.runAllTimersAsync();
  return await ended;
}

/** One or two bad photos, local damage around the limit, a wide outage below and beyond it, and the whole disk. */
const FAILING = [
  [1, 800],
  [2, 6],
  [15, 800],
  [20, 800],
  [21, 800],
  [40, 800],
  [20, 50],
  [300, 800],
  [800, 800],
] as const;

it.each(Object.keys(COMMANDS) as Case['command'][])('%s waits, skips and gives up by the rule', async (command) => {
  const [patience, limitFlag] = COMMANDS[command];
  const rows = FAILING.flatMap((failing) => [3, 75, Infinity].map((seconds) => ({ command, failing, seconds })));
  const drawn = fc.record({
    reason: fc.constantFrom('EIO', 'EIO', 'ENOENT'),
    corrupt: fc.constantFrom(0, 10),
    stride: fc.constantFrom(1, 37, 2399),
  });
  for (const [at, { corrupt, ...rest }] of (await fc.sample(drawn, { numRuns: rows.length })).entries()) {
    const [numFailing, numImages] = rows[at]!.failing;
    const row: Case = { ...rows[at]!, ...rest, numCorrupt: numFailing + corrupt < numImages ? corrupt : 0 };
    const { error, end, announced, skips, promisedSeconds, keptIntact } = await play(row);
    const check = (value: unknown) => expect(value, JSON.stringify({ ...row, error: error?.message, end, announced }));
    const isWithinLimit = numFailing + (limitFlag === null ? 0 : row.numCorrupt) <= LIMIT;
    const isDeleted = row.reason === 'ENOENT';

    check(error?.name).toBe(isWithinLimit || row.seconds < FULL_WAIT ? undefined : 'DiskFaultError');
    check(skips.length).toBeLessThanOrEqual(LIMIT);
    check(keptIntact).toEqual([]);
    if (!isDeleted && skips.length > 0) check(skips[0]).toBeGreaterThanOrEqual(announced[0]! + promisedSeconds!);
    // An image that is first seen failing late in a wait needs a part of a second one.
    const numWaits = (patience === 'final' && numFailing > 2 && numFailing < 300 ? 2 : 1) + (isWithinLimit ? 0 : 1);
    check(end).toBeLessThan(numWaits * (FULL_WAIT + 10));
    if (!isDeleted && (patience === 'final' || numFailing >= 300))
      check(Math.min(...skips)).toBeGreaterThanOrEqual(FULL_WAIT);
    if (!isDeleted && row.seconds === 3) check(skips).toEqual([]);
    if (patience === 'repeated' && numFailing <= 2) check(end).toBeLessThan(10);
    if (isDeleted && isWithinLimit) check(end).toBeLessThan(2);
    if (error === null) continue;
    check(end).toBeGreaterThanOrEqual(announced.at(-1)! + FULL_WAIT);
    if (numFailing === numImages) continue;
    check(error.message).toContain(isDeleted ? 'repeat the command' : (limitFlag ?? 'CIRCLET_DISK_RETRY_SECONDS=skip'));
    check((await play(row, LIMIT, 0)).error?.name).toBe('DiskFaultError');
    if (!isDeleted)
      check((await (limitFlag === null ? play(row, LIMIT, 'skip') : play(row, numImages))).error).toBeNull();
  }
});

it.each([
  [75, undefined],
  [Infinity, 'DiskFaultError'],
])('corrupt images that exceed the limit await a skipped one, which fails for %d s', async (seconds, name) => {
  const { error, end } = await play({
    command: 'training',
    failing: [1, 800],
    seconds,
    reason: 'EIO',
    numCorrupt: LIMIT,
    stride: 1,
  });
  expect([error?.name, end >= Math.min(seconds, FULL_WAIT)]).toEqual([name, true]);
});

const LASTING = { seconds: Infinity, reason: 'EIO', numCorrupt: 0, stride: 1 } as const;

it.each(Object.keys(COMMANDS) as Case['command'][])('%s outlasts an outage after lasting damage', async (command) => {
  const drawn = fc.tuple(fc.integer({ min: 1, max: 15 }), fc.integer({ min: 3, max: FULL_WAIT - 5 }));
  for (const distance of [1, 10, 40]) {
    for (const [numBad, seconds] of await fc.sample(drawn, { numRuns: 2 })) {
      const row: Case = { ...LASTING, command, failing: [numBad, 1600], later: { seconds, distance } };
      const { error, skips } = await play(row);
      expect(error, JSON.stringify(row)).toBeNull();
      if (COMMANDS[command][0] === 'final') expect(skips, JSON.stringify(row)).toHaveLength(numBad);
    }
  }
});

it('spends three full waits on damage that is scattered over a large set', async () => {
  const { error, end, skips } = await play({ ...LASTING, command: 'prepare', failing: [20, 20_000], stride: 37 });
  expect([error, skips.length, Math.round(end / FULL_WAIT)]).toEqual([null, 20, 3]);
});

it('lets identify answer after one short wait, if up to 16 photos are bad', async () => {
  const drawn = fc.tuple(fc.integer({ min: 12, max: 16 }), fc.integer({ min: 40, max: 130 }));
  for (const failing of [[16, 64] as const, ...(await fc.sample(drawn, { numRuns: 10 }))])
    expect((await play({ ...LASTING, command: 'identify', failing })).end, failing.join(' of ')).toBeLessThan(10);
});

it('gives up on a lasting wide outage after one wait, although it first skips up to the limit', async () => {
  const { error, end } = await play({ ...LASTING, command: 'training', failing: [300, 800] });
  expect([error?.name, Math.round(end / FULL_WAIT)]).toEqual(['DiskFaultError', 1]);
});

it('awaits a wide outage that single samples miss', async () => {
  for (const stride of [7, 37, 101]) {
    const { skips } = await play({ ...LASTING, command: 'training', failing: [200, 800], stride, seconds: 75 });
    expect(skips, String(stride)).toEqual([]);
  }
});
