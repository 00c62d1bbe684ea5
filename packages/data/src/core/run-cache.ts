// What a run derives from loose image files cannot be checked without visiting each file again. So the workers of a
// host share it, and a later process takes it only if it continues a run that has trained with it.
import { createHash } from 'node:crypto';
import { appendFile, readFile, utimes } from 'node:fs/promises';
import { hostname } from 'node:os';
import { sep } from 'node:path';
import { CIRCLET_VERSION } from '@circlet/common';
import { timestampMs } from '@circlet/common/internal/clocks';
import { defaultCacheDir } from './cache-dir.ts';
import { cachedValue } from './cache-entry.ts';
import { entryPath } from './index-cache.ts';
import type { ImageReads } from './read-or-skip.ts';

export interface RunIdentity {
  /** A job lasts from a start or a resume until its coordinator ends. */
  readonly job: string;
  readonly runDirectory: string;
  /** The checkpoint that the job resumes, in the folder of its run. */
  readonly resumePath?: string | undefined;
}

export interface RunEntry<T> {
  /** Names the kind of value and its version. */
  readonly format: string;
  /** All that the value depends on, as JSON data. */
  readonly key: unknown;
  readonly build: () => Promise<T>;
  readonly isWorthKeeping: (value: T) => boolean;
  /** Has the last word on a stored value. `isOfRun` says whether it is this run's, or as fresh as a new one. */
  readonly isUsable?: (value: T, isOfRun: boolean) => Promise<boolean>;
  /** Is called once a newly built value is on the disk, where other processes find it. */
  readonly onStored?: () => void;
}

/** Keeps the results of a run's passes over its data, on this host. */
export class RunCache {
  readonly #run: RunIdentity;
  readonly #folder: string;
  readonly #startMs: number;
  /** The checksums of the values that are not marked as this run's yet, by the entry's path. */
  readonly #checksums = new Map<string, string>();
  #isAdopted = false;
  #reads: ImageReads | undefined;

  /** @param startMs - A value that was stored after this time, as by another worker of the same start, is fresh. */
  constructor(run: RunIdentity, folder: string = defaultCacheDir(), startMs: number = performance.timeOrigin) {
    this.#run = run;
    this.#folder = folder;
    this.#startMs = startMs;
  }

  /** Returns a name that differs between jobs and between keys. */
  identify(key: unknown): string {
    return checksumOf([this.#run.job, key]);
  }

  /** Names the run's data, so that no value is kept which lacks one of its images. */
  watch(reads: ImageReads): void {
    this.#reads = reads;
  }

  async get<T>({ format, key, build, isWorthKeeping, isUsable, onStored }: RunEntry<T>): Promise<T> {
    const path = entryPath(this.#folder, format, [CIRCLET_VERSION, hostname(), key]);
    const skipBefore = this.#reads?.lastSkip();
    // A value that lacks an image because of the disk must not outlive this process.
    const isKept = (value: T): boolean => this.#reads?.lastSkip() === skipBefore && isWorthKeeping(value);
    const { value, checksum } = await cachedValue({
      path,
      build: async () => {
        const built = await build();
        return { value: built, checksum: checksumOf(built), builtMs: timestampMs() };
      },
      isWorthKeeping: (entry) => isKept(entry.value),
      isUsable: async (entry) => {
        const isOfRun = entry.builtMs >= this.#startMs || (await this.#isListed(path, entry.checksum));
        return (await isUsable?.(entry.value, isOfRun)) ?? isOfRun;
      },
      onStored,
    });
    if (isKept(value)) this.#checksums.set(path, checksum);
    if (this.#isAdopted) await this.adopt();
    return value;
  }

  /** Marks the values as this run's, now and from now on. Call it once the workers have agreed on their data. */
  async adopt(): Promise<void> {
    this.#isAdopted = true;
    for (const [path, checksum] of this.#checksums) {
      const lines = `${checksum} ${this.#run.job}\n${checksum} ${this.#run.runDirectory}\n`;
      const list = `${path}.runs`;
      const marking = (await readList(list)).includes(lines)
        ? utimes(list, new Date(), new Date())
        : appendFile(list, lines);
      await marking.catch(() => undefined);
    }
    this.#checksums.clear();
  }

  /** Another run or a refused resume may replace an entry, so a run is listed with the value that it has trained with. */
  async #isListed(path: string, checksum: string): Promise<boolean> {
    const { job, resumePath = '' } = this.#run;
    const prefix = `${checksum} `;
    const lines = (await readList(`${path}.runs`)).split('\n').filter((line) => line.startsWith(prefix));
    const owners = lines.map((line) => line.slice(prefix.length)).filter((owner) => owner !== '');
    return owners.some((owner) => owner === job || resumePath.startsWith(owner + sep));
  }
}

function readList(path: string): Promise<string> {
  return readFile(path, 'utf8').catch(() => '');
}

/** Hashes plain data. The stored bytes would not do, because V8 may serialize equal values differently. */
function checksumOf(value: unknown): string {
  const hash = createHash('sha1');
  const add = (part: unknown): void => {
    if (typeof part !== 'object' || part === null) hash.update(`${JSON.stringify(part)},`);
    else if (ArrayBuffer.isView(part)) hash.update(`${part.byteLength}:`).update(part as NodeJS.TypedArray);
    else {
      hash.update('[');
      for (const child of Symbol.iterator in part ? (part as Iterable<unknown>) : Object.entries(part)) add(child);
      hash.update(']');
    }
  };
  add(value);
  return hash.digest('hex');
}
