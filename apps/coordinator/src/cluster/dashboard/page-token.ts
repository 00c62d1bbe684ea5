import { randomBytes } from 'node:crypto';
import { lstatSync, readdirSync, readlinkSync, rmSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { homeFolder } from '@circlet/common/system';
import { tryRemove } from '@circlet/common/internal/folders';
import { type PageAccess, writePrivateFile } from '@circlet/security';
import { hostProcessTree } from '../processes/process-tree.ts';

/** The token that authorizes the dashboard's buttons. */
export interface PageToken extends Disposable {
  readonly token: string;
  /** The file that holds the token. It is empty if viewers already have the token, or if writing failed. */
  readonly file: string;
}

/**
 * Returns the dashboard's access token if it has one. Otherwise it generates a token, in a file that only its owner can
 * read and that lasts as long as the run. Every user of this host can then watch, but only the run's owner can act.
 */
export function pageToken({ token }: Pick<PageAccess, 'token'>, warn: (text: string) => void): PageToken {
  if (token !== null) return { token, file: '', [Symbol.dispose]: () => undefined };
  const generated = randomBytes(32).toString('hex');
  const folder = join(homeFolder(), '.circlet');
  const prefix = `page-${hostname()}-${pidNamespace()}-`;
  removeAbandoned(folder, prefix);
  const path = join(folder, `${prefix}${process.pid}.token`);
  const remove = (): void => tryRemove(path);
  try {
    writePrivateFile(path, `${generated}\n`);
  } catch (error) {
    warn(`cannot write the dashboard's token to ${path}: ${(error as Error).message}. Its buttons stay locked.`);
    return { token: generated, file: '', [Symbol.dispose]: () => undefined };
  }
  // A forced stop calls process.exit, which skips disposal.
  process.on('exit', remove);
  return {
    token: generated,
    file: path,
    [Symbol.dispose]() {
      process.off('exit', remove);
      remove();
    },
  };
}

/** Identifies the PID namespace. Containers have their own, even when they share a host name and a home folder. */
function pidNamespace(): string {
  try {
    return readlinkSync('/proc/self/ns/pid').replaceAll(/\D/g, '');
  } catch {
    return 'all';
  }
}

/**
 * Removes the tokens of killed coordinators. Those of other hosts, which may share this home folder, cannot be checked.
 */
function removeAbandoned(folder: string, prefix: string): void {
  const { info: runningProcess } = hostProcessTree();
  try {
    for (const name of readdirSync(folder)) {
      const [, pid] = name.startsWith(prefix) ? (/^(\d+)\.token$/.exec(name.slice(prefix.length)) ?? []) : [];
      if (pid === undefined || runningProcess(Number(pid)) !== null) continue;
      const path = join(folder, name);
      if (lstatSync(path).uid === (process.getuid?.() ?? 0)) rmSync(path, { force: true });
    }
  } catch {
    // There is no such folder yet, or another coordinator was faster.
  }
}
