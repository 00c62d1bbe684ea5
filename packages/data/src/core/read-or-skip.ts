// A bad sector and a failing server give the same errors, so Circlet waits for both, and then tries other images of the
// data set. A skip is no fact about an image, which is tried again whenever it is needed.
import { readdir, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { readable } from '@circlet/common';
import { DiskFaultError } from '../errors.ts';
import { type DiskFault, diskFaultOf, throwIfStorageFault } from './disk-faults.ts';
import { systemPath } from './file-names.ts';
import type { ImageLocation } from './image-location.ts';
import { DiskWait, diskWatcher, retryDelayMs, retryRead, retrySeconds, skipsAll } from './retry-read.ts';

// eslint-disable-next-line circlet/monotonic-clock -- This is a timestamp, to compare with those of files.
const START_MS = Date.now() - 1000 * process.uptime();
const NUM_PROBES = 16;
/** An outage is wide if it withholds more than `NUM_PROBES` images of this many samples, which is one in eight. */
const MAX_SAMPLES = 8;
/** With `PATIENCE.final`, each image gets a full wait, until lasting damage has cost the time of this many. */
const MAX_FULL_WAITS = 3;
/** This is the wait for a deleted file. */
const SHORTEST_WAIT_SECONDS = 1;

/**
 * How many seconds an image is awaited beside readable ones, by what skipping it costs. Training meets it again, and a
 * query is soon repeated. An output takes longer to mend, and a prepared set, a final score or a deterministic run keeps the gap.
 */
export const PATIENCE: Readonly<Record<'sample' | 'repeated' | 'mendable' | 'final', number>> = {
  sample: 1,
  repeated: 5,
  mendable: 60,
  final: Infinity,
};

/** What a command decides about the images that it cannot read. */
interface ReadPolicy {
  readonly patience: number;
  /** The limit of the readers that bring no `Skips` of their own. */
  readonly limit: number;
  /** The flag that raises every limit, or null if the command has none. */
  readonly limitFlag?: string | null;
  /** What to do about too many deleted files. */
  readonly afterDeletion: string;
}

/** The images that count towards one reader's limit. */
export interface Skips {
  readonly limit?: number;
  /** Images that were skipped and have not been read since, by `keyOf`. */
  readonly unread: Map<string, ImageLocation>;
  readonly corrupt: readonly unknown[];
}

/** An image was skipped although it may be intact. `throwIfStorageFault` lets it pass, like a corrupt image's error. */
export class SkippedRead extends Error {
  /** A command that this error causes to fail exits with 1. */
  readonly isOutage = true;
}

interface Listing {
  readonly items: { readonly length: number };
  locate(itemIndex: number): ImageLocation;
}

type List = () => Listing | Promise<Listing>;

/** Reads any image once, and rejects if that fails. */
type Probe = (location: ImageLocation) => Promise<unknown>;

/** The state of all data sets that one command reads together. */
class Disk {
  policy: ReadPolicy = {
    patience: PATIENCE.mendable,
    limit: 100,
    afterDeletion: 'repeat the command, with a new output if it has begun one',
  };
  readonly lists: List[] = [];
  readonly skips: Skips = { unread: new Map(), corrupt: [] };
  /** The images whose last read was skipped, by `keyOf`. Below the limit, they get one attempt and no further wait. */
  readonly faults = new Map<string, DiskFaultError>();
  /** The patience with which each of them was first skipped. */
  readonly patienceOf = new Map<string, number>();
  latest: DiskFaultError | undefined;
  /** How many seconds those images were awaited in vain, and how many of them in a wide outage. Later ones inherit that. */
  waited = { all: 0, wide: 0 };
  /** When images began to fail in the samples, by `keyOf`. Their own wait counts from then. */
  readonly sampledMs = new Map<string, number>();
  /** When a wait has run out in a wide outage or at the limit, unless another has begun since. */
  ranOutMs = -Infinity;
  numSamples = 0;
}

type Extent = 'local' | 'wide' | 'total';

const secondsSince = (timeMs: number): number => (performance.now() - timeMs) / 1000;

/** Decides whether the readers of one opened data set wait for an image, skip it or give up. Its views share it. */
export class ImageReads {
  #disk = new Disk();
  readonly #list: List;
  #probing: Promise<Extent> | undefined;

  /** @param list - Returns the images that show whether the disk works. */
  constructor(list: List) {
    this.#list = list;
    this.#disk.lists.push(list);
  }

  setPolicy(policy: Partial<ReadPolicy>): void {
    // What was skipped with less patience is awaited anew.
    const { faults, patienceOf, policy: before } = this.#disk;
    const { patience = 0 } = policy;
    if (patience > before.patience) for (const [key, earlier] of patienceOf) if (earlier < patience) faults.delete(key);
    this.#disk.policy = { ...before, ...policy };
  }

  /** Raises the patience for some reads whose result is kept, until the return value is disposed of. */
  raisePatience(atLeast: number): Disposable {
    const { patience } = this.#disk.policy;
    this.setPolicy({ patience: Math.max(patience, atLeast) });
    return { [Symbol.dispose]: () => this.setPolicy({ patience }) };
  }

  /** Gives this data set the wait, the skips and the policy of another, which the same command reads. */
  shareWith(other: ImageReads): void {
    this.#disk = other.#disk;
    this.#disk.lists.push(this.#list);
  }

  /** Returns the fault of the latest skip. If that changes during some work, the result is incomplete. */
  lastSkip(): DiskFaultError | undefined {
    return this.#disk.latest;
  }

  /** Returns the fault for which an image was skipped, unless it was read since. */
  skipOf(location: ImageLocation): DiskFaultError | undefined {
    const { faults } = this.#disk;
    return faults.size === 0 ? undefined : faults.get(keyOf(location));
  }

  noteRead(location: ImageLocation, { unread }: Skips): void {
    for (const images of [this.#disk.faults, this.#disk.patienceOf, this.#disk.sampledMs, unread])
      if (images.size > 0) images.delete(keyOf(location));
  }

  /**
   * Reads an image, and repeats that while the disk fails. A read that stalls is never skipped, as it cannot be cancelled.
   *
   * @throws SkippedRead, DiskFaultError, and the errors of `read` that are no fault of the disk
   */
  async readOrSkip<T>(
    location: ImageLocation,
    read: () => Promise<T>,
    probe: Probe,
    skips: Skips = this.#disk.skips,
  ): Promise<T> {
    const [disk, name] = [this.#disk, nameOf(location)];
    const hasRoom = (): boolean => this.#room(skips) >= (skips.unread.has(keyOf(location)) ? 0 : 1);
    const attempt = async (): Promise<{ result: T } | DiskFault> => {
      try {
        const result = await unlessStalled(name, read);
        this.noteRead(location, skips);
        return { result };
      } catch (error) {
        const fault = diskFaultOf(error, name);
        if (fault === null) this.noteRead(location, skips);
        if (fault === null || fault instanceof DiskFaultError) throw error;
        if (this.skipOf(location) !== undefined && hasRoom()) this.#skip(location, fault, skips);
        return fault;
      }
    };
    let outcome = await attempt();
    if ('result' in outcome) return outcome.result;

    if (disk.faults.size === 0) disk.waited = { all: 0, wide: 0 };
    const [{ patience }, beginMs] = [disk.policy, performance.now()];
    const wideSinceMs = beginMs - 1000 * disk.waited.wide;
    let failingSinceMs = beginMs - 1000 * disk.waited.all;
    const ownSinceMs = disk.sampledMs.get(keyOf(location)) ?? beginMs;
    let localSinceMs = -Infinity;
    let wait: DiskWait | undefined;
    try {
      for (let numRetries = 0; ; numRetries++) {
        const mayProbe =
          retrySeconds() < SHORTEST_WAIT_SECONDS ||
          disk.faults.size > 0 ||
          secondsSince(beginMs) >= SHORTEST_WAIT_SECONDS;
        const extent = mayProbe ? await unlessStalled(name, () => this.#extent(location, probe, skips)) : null;
        // The image is read after the others, so that it is not skipped because an outage has just ended.
        outcome = await attempt();
        if ('result' in outcome) {
          disk.sampledMs.clear();
          return outcome.result;
        }
        const isOver = extent !== null && secondsSince(beginMs) >= retrySeconds();
        if (extent === 'total') failingSinceMs = performance.now();
        if (extent === 'total' || extent === 'wide') localSinceMs = performance.now();
        if (extent === 'local' || extent === 'wide') {
          const isDeleted = await unlessStalled(name, looksDeleted.bind(null, outcome));
          if (isDeleted && hasRoom()) this.#skip(location, outcome, skips);
          // One sample may miss a wide outage, so several in a row must do so.
          const isLocal = secondsSince(localSinceMs) >= Math.min(patience, PATIENCE.repeated);
          const all = Math.max(secondsSince(failingSinceMs), isOver ? retrySeconds() : 0);
          const wide = secondsSince(wideSinceMs);
          const needsOwnWait = patience === PATIENCE.final && secondsSince(ownSinceMs) < retrySeconds();
          const localWait = needsOwnWait ? MAX_FULL_WAITS * retrySeconds() : Math.min(patience, retrySeconds());
          const isDue = isLocal ? all >= localWait : Math.min(all, wide) >= retrySeconds();
          if (isOver && !(isLocal && hasRoom())) disk.ranOutMs = performance.now();
          if (isDue && hasRoom()) {
            disk.waited = { all, wide: Math.max(disk.waited.wide, isLocal ? wide - secondsSince(localSinceMs) : wide) };
            this.#skip(location, outcome, skips);
          }
          if (isOver || (!hasRoom() && wait === undefined && secondsSince(disk.ranOutMs) < retrySeconds()))
            throw this.#tooMany(name, outcome, skips, isDeleted);
        }
        if (wait === undefined) {
          wait = new DiskWait(outcome, /* secondsSoFar */ 0, hasRoom() ? patience : Infinity);
          disk.ranOutMs = -Infinity;
        }
        if (isOver || diskWatcher().isStopped?.() === true) throw wait.error();
        await sleep(retryDelayMs(numRetries));
      }
    } finally {
      wait?.[Symbol.dispose]();
    }
  }

  /** Waits for skipped images while corrupt ones push the reader over its limit. @throws DiskFaultError */
  async awaitRoom(skips: Skips, probe: Probe): Promise<void> {
    for (const location of skips.unread.values()) {
      if (this.#room(skips) >= 0) return;
      await this.readOrSkip(location, () => probe(location), probe, skips).catch(throwIfStorageFault);
    }
  }

  /** Returns how users raise a reader's limit. Where they cannot, `skipsAll` lifts it. */
  #limitFlag({ limit }: Skips): string | null {
    const { limitFlag = limit === undefined ? null : "the loader's option maxBroken" } = this.#disk.policy;
    return limitFlag;
  }

  #room(skips: Skips): number {
    if (this.#limitFlag(skips) === null && skipsAll()) return Infinity;
    return (skips.limit ?? this.#disk.policy.limit) - skips.unread.size - skips.corrupt.length;
  }

  #tooMany(name: string, { reason }: DiskFault, skips: Skips, isDeleted: boolean): DiskFaultError {
    const { policy } = this.#disk;
    const flag = this.#limitFlag(skips);
    const skipMore =
      flag === null
        ? 'set CIRCLET_DISK_RETRY_SECONDS=skip, which skips all of them at once'
        : `raise the limit with ${flag}`;
    const message = `data: cannot read "${name}": ${reason}. Other images can be read, but at most ${skips.limit ?? policy.limit} are skipped. Restore the files or their disk, and try again. To go on without them, ${isDeleted ? policy.afterDeletion : skipMore}`;
    return Object.assign(new DiskFaultError(name, reason, retrySeconds()), { message });
  }

  #skip(location: ImageLocation, { reason }: DiskFault, skips: Skips): never {
    const [disk, name, isNew] = [this.#disk, nameOf(location), this.skipOf(location) === undefined];
    disk.latest = new DiskFaultError(name, reason, disk.waited.all);
    disk.faults.set(keyOf(location), disk.latest);
    skips.unread.set(keyOf(location), location);
    if (isNew) disk.patienceOf.set(keyOf(location), disk.policy.patience);
    if (isNew) diskWatcher().warn(`Skipped "${readable(name, 500)}" for now (${reason}). It may be intact.`);
    throw new SkippedRead(reason);
  }

  /** Tries images from all over the data set. Reads that fail together share the result. */
  #extent(failing: ImageLocation, probe: Probe, skips: Skips): Promise<Extent> {
    const readableOf = async (images: ImageLocation[]): Promise<ImageLocation[]> => {
      const results = await Promise.allSettled(images.map(probe));
      return images.filter((_, at) => results[at]?.status === 'fulfilled');
    };
    const measure = async (failed = new Set<string>(), numSamples = 1): Promise<Extent> => {
      // The sample moves on, because the last one is now in the page cache.
      const round = this.#disk.numSamples++;
      const someOf = <T>(all: T[]): T[] => probedItems(all.length, round).map((index) => all[index] as T);
      // The next epoch may be hours away, so a reader at its limit looks for skipped images that are back.
      if (this.#room(skips) < 1)
        for (const back of await readableOf(someOf([...skips.unread.values()]))) skips.unread.delete(keyOf(back));
      const own = await this.#list();
      // A loose file or a tiny folder may fail as a whole beside a bad sector, so the command's other sources are tried too.
      const lists = own.items.length > NUM_PROBES ? [] : this.#disk.lists.filter((list) => list !== this.#list);
      const sources = [own, ...(await Promise.all(someOf(lists).map(async (list) => await list())))];
      const others = sources.flatMap((images) =>
        probedItems(images.items.length, round)
          .map((index) => images.locate(index))
          .filter((other) => keyOf(other) !== keyOf(failing) && this.skipOf(other) === undefined)
          .slice(0, Math.ceil(NUM_PROBES / sources.length)),
      );
      const read = await readableOf(others);
      if (read.length === 0 && numSamples === 1) return 'total';
      const { sampledMs } = this.#disk;
      for (const other of others) {
        if (read.includes(other)) sampledMs.delete(keyOf(other));
        else failed.add(keyOf(other));
      }
      for (const key of failed) if (!sampledMs.has(key)) sampledMs.set(key, performance.now());
      if (failed.size >= NUM_PROBES) return 'wide';
      // One sample is too noisy to judge by, unless hardly any of it fails.
      return failed.size > numSamples && numSamples < MAX_SAMPLES ? await measure(failed, numSamples + 1) : 'local';
    };
    return (this.#probing ??= measure().finally(() => (this.#probing = undefined)));
  }
}

/** Spreads a sample by the golden ratio, because equal distances may meet the same file of every class. */
function probedItems(numItems: number, round: number): number[] {
  if (numItems <= NUM_PROBES) return Array.from({ length: numItems }, (_, at) => (round + at) % numItems);
  const fractionAt = (at: number): number => (((round * NUM_PROBES + at) * (1 + Math.sqrt(5))) / 2) % 1;
  return Array.from({ length: NUM_PROBES }, (_, at) => Math.floor(numItems * fractionAt(at)));
}

/** A program's own data set object has no field for this state. */
const readsOfOthers = new WeakMap<Listing, ImageReads>();

export function readsOf(images: Listing & { readonly reads?: ImageReads | undefined }): ImageReads {
  if (images.reads !== undefined) return images.reads;
  if (!readsOfOthers.has(images)) readsOfOthers.set(images, new ImageReads(() => images));
  return readsOfOthers.get(images) as ImageReads;
}

/** Returns the state for reading loose image files, which no data set lists. */
export function readsOfFiles(list: () => readonly string[] | Promise<readonly string[]>): ImageReads {
  return new ImageReads(async () => {
    const items = await list();
    return { items, locate: (index) => ({ kind: 'file', path: items[index] as string }) };
  });
}

/** Returns the fault for which an image of a data set was skipped, unless it was read since. */
export function skipOf(images: Listing, itemIndex: number): DiskFaultError | undefined {
  const reads = readsOf(images);
  return reads.lastSkip() && reads.skipOf(images.locate(itemIndex));
}

/** Makes one attempt. @throws DiskFaultError if it stalls for the whole wait */
export function unlessStalled<T>(name: string, read: () => Promise<T>): Promise<T> {
  return retryRead(name, read, () => null);
}

/** Tells whether a file or its folder was deleted. An unmounted disk leaves an empty folder that has not changed lately. */
async function looksDeleted({ path, isMissing }: DiskFault): Promise<boolean> {
  if (isMissing !== true) return false;
  for (const folder of [dirname(path), dirname(dirname(path))]) {
    try {
      const { mtimeMs } = await stat(systemPath(folder));
      return mtimeMs > START_MS || (await readdir(systemPath(folder))).length > 0;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') return false;
    }
  }
  return false;
}

export function nameOf(location: ImageLocation): string {
  return location.kind === 'plugin' ? `${location.id} of ${location.path}` : location.path;
}

function keyOf(location: ImageLocation): string {
  const offset = 'offset' in location ? location.offset : 0;
  return `${location.kind === 'zip' ? location.headerOffset : offset} ${nameOf(location)}`;
}
