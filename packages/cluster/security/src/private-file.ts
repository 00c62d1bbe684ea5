import { chmodSync, readFileSync, realpathSync, statSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { dirname, join } from 'node:path';
import { replaceFileSync } from '@circlet/common';
import { hostAndPort, isLoopback } from '@circlet/common/internal';
import { HAS_FILE_MODES, homeFolder } from '@circlet/common/system';
import { makeFolder, privateTmpdir, probeFolder } from '@circlet/common/internal/folders';

/** The kubelet keeps a Secret's files in a folder of such a name. Only their pod sees them, and it cannot change their mode. */
const KUBELET_FOLDER = /\/\.\.\d{4}(_\d\d){5}\.\d+\//;

/** Returns the folder of this user's tokens. A temporary one stands in for a home folder that cannot be written. */
export function tokenFolder(): string {
  const folder = join(homeFolder(), '.circlet');
  try {
    makeFolder(folder, 0o700);
    if (probeFolder(folder) === null) return folder;
  } catch {
    // The home folder is missing or read-only.
  }
  try {
    return privateTmpdir();
  } catch {
    // Whoever writes a token reports the failure.
    return folder;
  }
}

/**
 * Returns the default file of a coordinator's join token. The hosts of a cluster often share the home folder, so a
 * loopback address, however it is spelled, stands for this host's name.
 */
export function joinTokenPath(address: string): string {
  const { host, port } = hostAndPort(address);
  const name = `${isLoopback(host) ? hostname() : host}:${port}`.replaceAll(/[^\w.]+/g, '-');
  return join(tokenFolder(), `join-${name}.token`);
}

/** Atomically writes a file that only its owner can read, even while it is being written. */
export function writePrivateFile(path: string, text: string): void {
  makeFolder(dirname(path), 0o700);
  replaceFileSync(path, (partial) => {
    writeFileSync(partial, '', { mode: 0o600, flag: 'wx' });
    // A share that would show the text to others refuses this, before the file has it.
    chmodSync(partial, 0o600);
    writeFileSync(partial, text, { flush: true });
  });
}

export interface PrivateFile {
  readonly text: string;
  /** Whether users for whom it was not meant can read the file. */
  readonly isOpenToOthers: boolean;
}

/** Reads a secret from a file, without the white space around it. @throws the file system's error */
export function readPrivateFile(path: string): PrivateFile {
  return { text: readFileSync(path, 'utf8').trim(), isOpenToOthers: isOpenToOthers(path) };
}

function isOpenToOthers(path: string): boolean {
  if (!HAS_FILE_MODES) return false;
  const { mode, uid } = statSync(path);
  // Root hands a secret to another user through a group, as Kubernetes' `fsGroup` does.
  const isSharedByRoot = uid === 0 && process.getuid?.() !== 0;
  return (mode & (isSharedByRoot ? 0o004 : 0o044)) !== 0 && !KUBELET_FOLDER.test(realpathSync(path));
}
