// A bad sector and a failing server give the same errors, so Circlet waits for both, and then tries other images of the
// data set. A skip is no fact about an image, which is tried again whenever it is needed.
import { readdir, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { readable } from '@circlet/common';
import { DiskFaultError } from '../errors.ts';
import { type DiskFault, diskFaultOf, tooManyUnread } from './disk-faults.ts';
import { systemPath } from './file-names.ts';
import type { ImageLocation } from './image-location.ts';
import { DiskWait, diskWatcher, retryDelayMs, retryRead, retrySeconds } from './retry-read.ts';

const START_MS = Date.now() - 1000 * process.uptime();
const NUM_PROBES = 16;
/** A fault that leaves this share of the other images readable is a local one, and gets a shorter wait. */
const LOCAL_SHARE = 7 / 8;
const LOCAL_WAIT_SECONDS = 60;
/** This is the wait for a deleted file. No other image is tried before it is over. */
const SHORTEST_WAIT_SECONDS = 1;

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

interface Skips {
  /** The images whose last read was skipped, by `keyOf`. They get one attempt, and no further wait. */
  readonly faults: Map<string, DiskFaultError>;
  latest: DiskFaultError | undefined;
  /** How long those images were awaited in vain. It counts for all others that fail. */
  waitedSeconds: number;
  limit: number;
  /** The listings of the data sets that share this state. */
  readonly lists: List[];
}

/** Decides whether the readers of one opened data set wait for an image, skip it or give up. Its views share it. */
export class ImageReads {
  #skips: Skips;
  readonly #list: List;
  #probing: Promise<number> | undefined;

  /** @param list - Returns the images that show whether the disk works. */
  constructor(list: List) {
    this.#list = list;
    this.#skips = { faults: new Map(), latest: undefined, waitedSeconds: 0, limit: 100, lists: [list] };
  }

  /** Sets how many images may be skipped. The default is that of `data.maxBroken`. */
  limitTo(maxBroken: number): void {
    this.#skips.limit = maxBroken;
  }

  /** Gives this data set the wait, the skips and the limit of another, which the same command reads. */
  shareWith(other: ImageReads): void {
    this.#skips = other.#skips;
    this.#skips.lists.push(this.#list);
  }

  /** Returns the fault of the latest skip. If that changes during some work, the result is incomplete. */
  lastSkip(): DiskFaultError | undefined {
    return this.#skips.latest;
  }

  /** Returns the fault for which an image was skipped, unless it was read since. */
  skipOf(location: ImageLocation): DiskFaultError | undefined {
    const { faults } = this.#skips;
    return faults.size === 0 ? undefined : faults.get(keyOf(location));
  }

  noteRead(location: ImageLocation): void {
    const { faults } = this.#skips;
    if (faults.size > 0 && faults.delete(keyOf(location)) && faults.size === 0) this.#skips.waitedSeconds = 0;
  }

  /**
   * Reads an image, and repeats that while the disk fails. A read that stalls is never skipped, as it cannot be cancelled.
   *
   * @param maxBroken - A reader's own limit, which applies if it is higher than the data set's.
   * @throws SkippedRead, DiskFaultError, and the errors of `read` that are no fault of the disk
   */
  async readOrSkip<T>(location: ImageLocation, read: () => Promise<T>, probe: Probe, maxBroken = 0): Promise<T> {
    const name = nameOf(location);
    const attempt = async (): Promise<{ result: T } | DiskFault> => {
      try {
        const result = await unlessStalled(name, read);
        this.noteRead(location);
        return { result };
      } catch (error) {
        const fault = diskFaultOf(error, name);
        if (fault === null || fault instanceof DiskFaultError) throw error;
        if (this.skipOf(location) !== undefined) this.#skip(location, fault, this.#skips.waitedSeconds);
        return fault;
      }
    };
    let outcome = await attempt();
    if ('result' in outcome) return outcome.result;

    const limit = Math.max(maxBroken, this.#skips.limit);
    const secondsSince = (timeMs: number): number => (performance.now() - timeMs) / 1000;
    const beginMs = performance.now();
    let failingSinceMs = beginMs - 1000 * this.#skips.waitedSeconds;
    let localSinceMs = failingSinceMs;
    let wait: DiskWait | undefined;
    try {
      for (let numRetries = 0; ; numRetries++) {
        const isOver = secondsSince(beginMs) >= retrySeconds();
        const mayProbe = isOver || secondsSince(failingSinceMs) >= SHORTEST_WAIT_SECONDS;
        const share = mayProbe ? await unlessStalled(name, () => this.#readableShare(location, probe)) : null;
        // The image is read after the others, so that it is not skipped because an outage has just ended.
        outcome = await attempt();
        if ('result' in outcome) return outcome.result;
        if (share === 0) failingSinceMs = beginMs;
        if (share !== null && share < LOCAL_SHARE) localSinceMs = performance.now();
        if (share !== null && share > 0) {
          const seconds = secondsSince(failingSinceMs);
          const isFinal = seconds >= retrySeconds() || (await unlessStalled(name, looksDeleted.bind(null, outcome)));
          const localWait = diskWatcher().isSampling === true ? SHORTEST_WAIT_SECONDS : LOCAL_WAIT_SECONDS;
          const isAllowed = this.#skips.faults.size < limit || this.skipOf(location) !== undefined;
          if (isAllowed && (isFinal || secondsSince(localSinceMs) >= localWait)) this.#skip(location, outcome, seconds);
          if (isFinal) throw tooManyUnread(name, outcome.reason, limit);
        }
        wait ??= new DiskWait(outcome);
        if (isOver || diskWatcher().isStopped?.() === true) throw wait.error();
        await sleep(retryDelayMs(numRetries));
      }
    } finally {
      wait?.[Symbol.dispose]();
    }
  }

  #skip(location: ImageLocation, { reason }: DiskFault, seconds: number): never {
    const [skips, name, isNew] = [this.#skips, nameOf(location), this.skipOf(location) === undefined];
    skips.latest = new DiskFaultError(name, reason, seconds);
    skips.faults.set(keyOf(location), skips.latest);
    skips.waitedSeconds = Math.max(skips.waitedSeconds, seconds);
    if (isNew) diskWatcher().warn(`Skipped "${readable(name, 500)}" for now (${reason}). It may be intact.`);
    throw new SkippedRead(reason);
  }

  /** Tries images from all over the data set. Reads that fail together share the result. */
  #readableShare(failing: ImageLocation, probe: Probe): Promise<number> {
    const measure = async (): Promise<number> => {
      // The sample moves on with each skip, because the last one is now in the page cache.
      const { faults, lists } = this.#skips;
      const sampleOf = (images: Listing): ImageLocation[] =>
        probedItems(images.items.length, faults.size)
          .map((index) => images.locate(index))
          .filter((other) => keyOf(other) !== keyOf(failing) && this.skipOf(other) === undefined);
      const own = await this.#list();
      const others = sampleOf(own);
      // A loose file or a tiny folder may fail as a whole beside a bad sector, so the command's other sources are tried too.
      const sources = own.items.length > NUM_PROBES ? [] : lists.filter((list) => list !== this.#list);
      for (const index of probedItems(sources.length, faults.size))
        others.push(...sampleOf(await (sources[index] as List)()).slice(0, Math.ceil(NUM_PROBES / sources.length)));
      const results = await Promise.allSettled(others.map(probe));
      return results.filter(({ status }) => status === 'fulfilled').length / Math.max(1, others.length);
    };
    return (this.#probing ??= measure().finally(() => (this.#probing = undefined)));
  }
}

/** Spreads a sample by the golden ratio, because equal distances may meet the same file of every class. */
function probedItems(numItems: number, round: number): number[] {
  const fractionAt = (at: number): number => (((round * NUM_PROBES + at) * (1 + Math.sqrt(5))) / 2) % 1;
  return [
    ...new Set(
      Array.from({ length: Math.min(NUM_PROBES, 2 * numItems) }, (_, at) => Math.floor(numItems * fractionAt(at))),
    ),
  ];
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
