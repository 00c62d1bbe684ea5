// What a run derives from loose image files cannot be checked without visiting each file again. So the workers of a
// host share it, and a later process takes it only if it continues a run that has trained with it.
import { appendFile, readFile, utimes } from 'node:fs/promises';
import { hostname } from 'node:os';
import { sep } from 'node:path';
import { CIRCLET_VERSION } from '@circlet/common';
import { defaultCacheDir } from './cache-dir.ts';
import { cachedValue } from './cache-entry.ts';
import { entryPath } from './index-cache.ts';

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
}

/** Keeps the results of a run's passes over its data, on this host. */
export class RunCache {
  readonly #run: RunIdentity;
  readonly #folder: string;
  readonly #startMs: number;
  readonly #paths = new Set<string>();
  #isAdopted = false;

  /** @param startMs - A value that was stored after this time, as by another worker of the same start, is fresh. */
  constructor(run: RunIdentity, folder: string = defaultCacheDir(), startMs: number = performance.timeOrigin) {
    this.#run = run;
    this.#folder = folder;
    this.#startMs = startMs;
  }

  async get<T>({ format, key, build, isWorthKeeping, isUsable }: RunEntry<T>): Promise<T> {
    const path = entryPath(this.#folder, format, [CIRCLET_VERSION, hostname(), key]);
    const { value } = await cachedValue({
      path,
      build: async () => ({ value: await build(), builtMs: Date.now() }),
      isWorthKeeping: (entry) => isWorthKeeping(entry.value),
      isUsable: async (entry) => {
        const isOfRun = entry.builtMs >= this.#startMs || (await this.#isListed(path));
        return (await isUsable?.(entry.value, isOfRun)) ?? isOfRun;
      },
    });
    if (isWorthKeeping(value)) this.#paths.add(path);
    if (this.#isAdopted) await this.adopt();
    return value;
  }

  /** Marks the values as this run's, now and from now on. Call it once the workers have agreed on their data. */
  async adopt(): Promise<void> {
    this.#isAdopted = true;
    const lines = `${this.#run.job}\n${this.#run.runDirectory}\n`;
    for (const path of this.#paths) {
      const list = `${path}.runs`;
      const marking = (await readList(list)).includes(lines)
        ? utimes(list, new Date(), new Date())
        : appendFile(list, lines);
      await marking.catch(() => undefined);
    }
    this.#paths.clear();
  }

  /** An entry is only ever replaced by a fresher one, so the runs that it lists stay. */
  async #isListed(path: string): Promise<boolean> {
    const { job, resumePath = '' } = this.#run;
    const lines = (await readList(`${path}.runs`)).split('\n').filter((line) => line !== '');
    return lines.some((line) => line === job || resumePath.startsWith(line + sep));
  }
}

function readList(path: string): Promise<string> {
  return readFile(path, 'utf8').catch(() => '');
}
