import { lstatSync, realpathSync, type Stats, statSync } from 'node:fs';
import { isAbsolute, join, resolve, sep } from 'node:path';
import { relativePath } from '@circlet/common/system';
import { DataError, DataUnreadableError, OutsideLinkError } from '../errors.ts';
import { pathExists, throwIfStorageFault } from './disk-faults.ts';
import { systemPath } from './file-names.ts';

export interface LinkOptions {
  /** Allows symbolic links that point outside the folder, for data sets that are made of links. By default such a link is an error. */
  readonly outsideLinks?: boolean;
}

/**
 * Readers access a user's data folder through this interface, which rejects symbolic links that point outside it. Names
 * are relative paths with `/` separators and without `..`.
 */
export interface DataFolder {
  /** This path is absolute. */
  readonly path: string;
  readonly has: (name: string) => boolean;
  /** Returns the absolute path of an entry, which need not exist. @throws OutsideLinkError, DataUnreadableError */
  readonly pathOf: (name: string) => string;
  /** Returns an entry's stats, following links. @throws OutsideLinkError, DataUnreadableError, errors of the file system */
  readonly statsOf: (name: string) => Stats;
}

/** Opens a data folder. `path` itself may be a link. */
export function dataFolder(path: string, { outsideLinks = false }: LinkOptions): DataFolder {
  const root = resolve(path);
  let realRoot: string | undefined;
  const checkedStat = (name: string): Stats => {
    const stats = lstatSync(systemPath(pathBelow(root, name)));
    if (!stats.isSymbolicLink()) return stats;
    const targetStats = statSync(systemPath(join(root, name)));
    if (!outsideLinks) {
      realRoot ??= realPath(root);
      assertLinkStaysInside(realRoot, join(root, name));
    }
    return targetStats;
  };
  // Each folder is checked once, so a file that is not a link costs a single system call.
  const foldersInside = new Set<string>();
  const statsOf = (name: string): Stats => {
    for (let end = name.indexOf('/'); end >= 0; end = name.indexOf('/', end + 1)) {
      const folder = name.slice(0, end);
      if (foldersInside.has(folder)) continue;
      checkedStat(folder);
      foldersInside.add(folder);
    }
    return checkedStat(name);
  };
  const pathOf = (name: string): string => {
    try {
      statsOf(name); // This is called only because it throws for a link that leads outside.
    } catch (error) {
      throwIfStorageFault(error);
      // Other errors recur when the file is read, and are reported then.
      if (error instanceof DataError) throw error;
    }
    return join(root, name);
  };
  return { path: root, has: (name) => pathExists(join(root, name)), pathOf, statsOf };
}

/** Works like `join` for a normalized `root`. It is several times faster for a plain name, as lists of millions have. */
export function pathBelow(root: string, name: string): string {
  const isPlain = sep === '/' && root !== '/' && !/^[./]|^$|\/(?:[./]|$)/.test(name);
  return isPlain ? `${root}/${name}` : join(root, name);
}

/** Tells whether a result of `relativePath` leaves its base, upwards or to another drive. */
export function leadsOutside(path: string): boolean {
  return path === '..' || path.startsWith('../') || isAbsolute(path);
}

function assertLinkStaysInside(realRoot: string, link: string): void {
  const target = realPath(link);
  if (leadsOutside(relativePath(realRoot, target))) throw new OutsideLinkError(link, target);
}

function realPath(path: string): string {
  try {
    return realpathSync.native(systemPath(path));
  } catch (error) {
    throw new DataUnreadableError(path, (error as Error).message, { cause: error });
  }
}
