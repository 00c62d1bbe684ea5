import { randomBytes } from 'node:crypto';
import { lstatSync, readdirSync, readlinkSync, rmSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { isAlive } from '@circlet/common';
import { tryRemove } from '@circlet/common/internal/folders';
import { tokenFolder, writePrivateFile } from '../private-file.ts';
import type { PageAccess } from './access.ts';

/** The token of a server's owner. */
export interface PageToken extends Disposable {
  readonly token: string;
  /** The file that holds the token. It is empty if clients already have the token, or if writing failed. */
  readonly file: string;
}

/**
 * Returns the server's access token if it has one. Otherwise it generates a token, in a file that only its owner can
 * read and that lasts as long as the server.
 */
export function pageToken({ token }: Pick<PageAccess, 'token'>, warn: (text: string) => void): PageToken {
  if (token !== null) return { token, file: '', [Symbol.dispose]: () => undefined };
  const generated = randomBytes(32).toString('hex');
  const folder = tokenFolder();
  const prefix = `page-${hostname()}-${pidNamespace()}-`;
  removeAbandoned(folder, prefix);
  const path = join(folder, `${prefix}${process.pid}.token`);
  const remove = (): void => tryRemove(path);
  try {
    writePrivateFile(path, `${generated}\n`);
  } catch (error) {
    warn(
      `cannot write the page's token to ${path}: ${(error as Error).message}. What needs it stays locked. Set HOME to a writable folder.`,
    );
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
 * Removes the tokens of killed servers. Those of other hosts, which may share this home folder, cannot be checked.
 */
function removeAbandoned(folder: string, prefix: string): void {
  try {
    for (const name of readdirSync(folder)) {
      const [, pid] = name.startsWith(prefix) ? (/^(\d+)\.token$/.exec(name.slice(prefix.length)) ?? []) : [];
      if (pid === undefined || isAlive(Number(pid))) continue;
      const path = join(folder, name);
      if (lstatSync(path).uid === (process.getuid?.() ?? 0)) rmSync(path, { force: true });
    }
  } catch {
    // There is no such folder yet, or another server was faster.
  }
}
