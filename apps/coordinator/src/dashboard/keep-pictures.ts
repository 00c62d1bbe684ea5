import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { writeWhole } from '@circlet/common';
import { PICTURES_FILE } from '../run-folder/file-names.ts';
import { formatPictures, NO_PICTURES, type PagePictures, readPictures } from './pictures-format.ts';

/** Keeps what the live page shows of the last evaluation and of the pairs, for the page of whoever goes on with the run. */
export interface PictureKeeper {
  /** Writes what is new, now and then; never rejects, as below. */
  tick(): Promise<void>;
  /** Brings them to the disk as they are now. Never rejects: a full disk is a warning, training goes on. */
  save(): Promise<void>;
}

export interface PictureKeeperOptions {
  readonly folder: string;
  /** As they are now: others once something has changed. */
  readonly pictures: () => PagePictures;
  readonly nowMs: () => number;
  readonly warn: (text: string) => void;
}

/** A frame of the circle comes every 2 s, and one more or less is no loss. An evaluation is seldom and written at once. */
const SAVE_MS = 10_000;

export function keepPictures({ folder, pictures, nowMs, warn }: PictureKeeperOptions): PictureKeeper {
  const path = join(folder, PICTURES_FILE);
  let saved = NO_PICTURES;
  let savedMs = nowMs();
  let hasFailed = false;
  /** One is written at a time. */
  let written = Promise.resolve();

  const write = async (text: string): Promise<void> => {
    try {
      await writeWhole(path, text);
      hasFailed = false;
    } catch (error) {
      if (!hasFailed) {
        warn(
          `cannot write ${path}: ${(error as Error).message}. After a coordinator failover, ` +
            'the dashboard will lack its images.',
        );
      }
      hasFailed = true;
    }
  };
  const save = (): Promise<void> => {
    const now = pictures();
    if (now.densities !== saved.densities || now.retrievals !== saved.retrievals) {
      saved = now;
      savedMs = nowMs();
      written = written.then(() => write(formatPictures(now)));
    }
    return written;
  };
  return {
    tick() {
      const isDue = pictures().retrievals !== saved.retrievals || nowMs() - savedMs >= SAVE_MS;
      return isDue ? save() : written;
    },
    save,
  };
}

/** Those in a run's folder. None where they are damaged: the page begins without, the run goes on. */
export function keptPictures(folder: string, warn: (text: string) => void): PagePictures {
  const path = join(folder, PICTURES_FILE);
  if (!existsSync(path)) return NO_PICTURES;
  try {
    return readPictures(path);
  } catch (error) {
    warn(`${(error as Error).message}. The dashboard will show new images after the next evaluation.`);
    return NO_PICTURES;
  }
}
