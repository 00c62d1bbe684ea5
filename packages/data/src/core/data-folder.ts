import { existsSync, lstatSync, realpathSync, type Stats, statSync } from 'node:fs';
import { join, relative, resolve, sep } from 'node:path';
import { DataError, DataUnreadableError, OutsideLinkError } from '../errors.ts';
import { systemPath } from './file-names.ts';

export interface LinkOptions {
  /** Links in a folder may lead out of it: for data sets made of links. Default: false, such a link is an error. */
  readonly outsideLinks?: boolean;
}

/**
 * A folder that a user named. What is read of it is asked for here, so that no link in it leads anywhere else. Names have `/` between
 * their parts, none of which is `..`.
 */
export interface DataFolder {
  /** Absolute. */
  readonly path: string;
  readonly has: (name: string) => boolean;
  /** The path of something in it, be it there or not. @throws OutsideLinkError, DataUnreadableError */
  readonly at: (name: string) => string;
  /** Of what is there, behind any links. @throws OutsideLinkError, DataUnreadableError, errors of the file system */
  readonly statsOf: (name: string) => Stats;
}

/** @param path may itself be a link */
export function dataFolder(path: string, { outsideLinks = false }: LinkOptions): DataFolder {
  const root = resolve(path);
  let realRoot: string | undefined;
  const look = (name: string): Stats => {
    const stats = lstatSync(systemPath(join(root, name)));
    if (!stats.isSymbolicLink()) return stats;
    const ofTarget = statSync(systemPath(join(root, name)));
    if (!outsideLinks) mustLeadInside((realRoot ??= realPath(root)), join(root, name));
    return ofTarget;
  };
  // What lies in a folder that is inside is inside too, unless it is a link: a file costs one call, as it does without any check.
  const foldersInside = new Set<string>();
  const statsOf = (name: string): Stats => {
    for (let end = name.indexOf('/'); end >= 0; end = name.indexOf('/', end + 1)) {
      const folder = name.slice(0, end);
      if (foldersInside.has(folder)) continue;
      look(folder);
      foldersInside.add(folder);
    }
    return look(name);
  };
  const at = (name: string): string => {
    try {
      statsOf(name);
    } catch (error) {
      // What cannot be looked at cannot be read either: whoever tries will say so.
      if (error instanceof DataError) throw error;
    }
    return join(root, name);
  };
  return { path: root, has: (name) => existsSync(join(root, name)), at, statsOf };
}

function mustLeadInside(realRoot: string, link: string): void {
  const target = realPath(link);
  const way = relative(realRoot, target);
  if (way === '..' || way.startsWith(`..${sep}`)) throw new OutsideLinkError(link, target);
}

function realPath(path: string): string {
  try {
    return realpathSync.native(systemPath(path));
  } catch (error) {
    throw new DataUnreadableError(path, (error as Error).message, { cause: error });
  }
}
