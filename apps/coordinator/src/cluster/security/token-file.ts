import { rmSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { UsageError } from '@circlet/common';
import { writePrivateFile } from '@circlet/security';

/** The file from which `circlet join` reads the join token. It exists while the run lasts. */
export interface TokenFile extends Disposable {
  readonly path: string;
}

export interface TokenFileOptions {
  /** The default is in the user's home folder, which the hosts of a cluster often share. */
  readonly path: string | undefined;
  /** The coordinator's address. */
  readonly address: string;
  readonly token: () => string;
  /** The interval at which the token is checked for renewal. */
  readonly everyMs: number;
  readonly warn: (text: string) => void;
}

/** Writes the token to a file that only its owner can read, and replaces it on each renewal. @throws UsageError */
export function keepTokenFile(options: TokenFileOptions): TokenFile {
  const { address, token, everyMs, warn } = options;
  const path =
    options.path ??
    join(homedir(), '.circlet', `join-${address.replace(/^tcp:\/\//, '').replaceAll(/[^\w.]+/g, '-')}.token`);
  let written = token();
  try {
    writePrivateFile(path, `${written}\n`);
  } catch (cause) {
    const problem = `cannot write the join token to ${path}: ${(cause as Error).message}`;
    throw new UsageError(`${problem}; choose another file with --token-file`, { cause });
  }
  const renewing = setInterval(() => {
    if (token() === written) return;
    try {
      writePrivateFile(path, `${token()}\n`);
      written = token();
    } catch (error) {
      warn(
        `cannot write the new join token to ${path}: ${(error as Error).message}. The token in that file will expire.`,
      );
    }
  }, everyMs).unref();
  const remove = (): void => rmSync(path, { force: true });
  // A forced stop calls process.exit, which skips disposal.
  process.on('exit', remove);
  return {
    path,
    [Symbol.dispose]() {
      clearInterval(renewing);
      process.off('exit', remove);
      remove();
    },
  };
}
