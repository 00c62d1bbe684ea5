import { UsageError } from '@circlet/common';
import { tryRemove } from '@circlet/common/internal/folders';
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
  const { address, path = joinTokenPath(address), token, everyMs, warn } = options;
  let written = token();
  try {
    writePrivateFile(path, `${written}\n`);
  } catch (cause) {
    throw new UsageError(
      `cannot write the join token to ${path}: ${(cause as Error).message}; choose another file with --token-file`,
      { cause },
    );
  }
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
