import { basename, join } from 'node:path';
import { UsageError } from '@circlet/common';
import { privateTmpdir, tryRemove } from '@circlet/common/internal/folders';
import { writePrivateFile } from '@circlet/security';
import { joinTokenPath } from '@circlet/security/internal';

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
  const { token, everyMs, warn } = options;
  let written = token();
  const path = writeFirstToken(options, `${written}\n`);
  let isFailing = false;
  const renewing = setInterval(() => {
    if (token() === written) return;
    try {
      writePrivateFile(path, `${token()}\n`);
      written = token();
      isFailing = false;
    } catch (error) {
      if (isFailing) return;
      isFailing = true;
      warn(
        `cannot write the new join token to ${path}: ${(error as Error).message}. The token in that file will expire.`,
      );
    }
  }, everyMs).unref();
  const remove = (): void => tryRemove(path);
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

/** Returns the file's path. A temporary folder stands in for the home folder, but not for a file that the user named. */
function writeFirstToken({ path: named, address, warn }: TokenFileOptions, text: string): string {
  const path = named ?? joinTokenPath(address);
  try {
    writePrivateFile(path, text);
    return path;
  } catch (cause) {
    const problem = `cannot write the join token to ${path}: ${(cause as Error).message}`;
    const refusal = new UsageError(`${problem}; choose another file with --token-file`, { cause });
    if (named !== undefined) throw refusal;
    try {
      const spare = join(privateTmpdir(), basename(path));
      writePrivateFile(spare, text);
      warn(
        `${problem}. It is in ${spare} instead. Copy that file to the other hosts, or name a shared one with --token-file.`,
      );
      return spare;
    } catch {
      throw refusal;
    }
  }
}
