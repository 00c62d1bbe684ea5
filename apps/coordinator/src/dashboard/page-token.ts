import { randomBytes } from 'node:crypto';
import { lstatSync, readdirSync, readlinkSync, rmSync } from 'node:fs';
import { homedir, hostname } from 'node:os';
import { join } from 'node:path';
import { type PageAccess, writePrivateFile } from '@circlet/security';
import { hostProcessTree } from '../processes/process-tree.ts';

/** What the buttons of the live page ask for. */
export interface PageToken extends Disposable {
  readonly token: string;
  /** Where the user of the run finds it; empty where readers have it anyway, or where it could not be written. */
  readonly file: string;
}

/**
 * The token that readers have; on a page without one, a new one in a file that its owner alone can read, for as long as the run lasts:
 * everybody on this host may look, and the user of the run alone may change something.
 */
export function pageToken({ token }: Pick<PageAccess, 'token'>, warn: (text: string) => void): PageToken {
  if (token !== null) return { token, file: '', [Symbol.dispose]: () => undefined };
  const made = randomBytes(32).toString('hex');
  const folder = join(homedir(), '.circlet');
  const prefix = `page-${hostname()}-${processNumbers()}-`;
  removeAbandoned(folder, prefix);
  const path = join(folder, `${prefix}${process.pid}.token`);
  const remove = (): void => rmSync(path, { force: true });
  try {
    writePrivateFile(path, `${made}\n`);
  } catch (error) {
    warn(`cannot write the dashboard's token to ${path}: ${(error as Error).message}. Its buttons stay locked.`);
    return { token: made, file: '', [Symbol.dispose]: () => undefined };
  }
  // A run that is stopped at once disposes of nothing.
  process.on('exit', remove);
  return {
    token: made,
    file: path,
    [Symbol.dispose]() {
      process.off('exit', remove);
      remove();
    },
  };
}

/** Whose numbers of processes these are: containers have their own, also where they share the host's name and a home. */
function processNumbers(): string {
  try {
    return readlinkSync('/proc/self/ns/pid').replaceAll(/\D/g, '');
  } catch {
    return 'all';
  }
}

/** Coordinators that were killed leave their tokens behind. Of other hosts, which may share this home, nobody here can tell. */
function removeAbandoned(folder: string, prefix: string): void {
  const { info: facts } = hostProcessTree(process.platform);
  try {
    for (const name of readdirSync(folder)) {
      const [, pid] = name.startsWith(prefix) ? (/^(\d+)\.token$/.exec(name.slice(prefix.length)) ?? []) : [];
      if (pid === undefined || facts(Number(pid)) !== null) continue;
      const path = join(folder, name);
      if (lstatSync(path).uid === process.getuid?.()) rmSync(path, { force: true });
    }
  } catch {
    // There is no such folder yet, or another coordinator was faster.
  }
}
