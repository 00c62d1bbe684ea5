import { randomBytes } from 'node:crypto';
import { existsSync, rmdirSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { UsageError } from '@circlet/common';
import { rmSync } from '@circlet/common/internal/files';
import { readPrivateFile, writePrivateFile } from '@circlet/security';

/** The secret by which the tasks of a job recognize each other. */
export interface JobSecret extends Disposable {
  /** The file that holds it, or null when it came from the environment. */
  readonly file: string | null;
  /** Returns null while the file has not appeared on this node. */
  read(): string | null;
}

export const SECRET_VARIABLE = 'CIRCLET_SECRET';
const MIN_LENGTH = 16;

export function newSecret(): string {
  return randomBytes(32).toString('hex');
}

export function fixedSecret(text: string): JobSecret {
  return { file: null, read: () => text, [Symbol.dispose]: () => undefined };
}

const takenSecrets = new WeakMap<NodeJS.ProcessEnv, string>();

/** Takes the secret out of the environment, so that no child process inherits it, and keeps it for later runs of this process. @throws UsageError */
export function takeSecret(environment: NodeJS.ProcessEnv): JobSecret | null {
  const text = environment[SECRET_VARIABLE]?.trim() ?? takenSecrets.get(environment) ?? '';
  takenSecrets.set(environment, text);
  delete environment[SECRET_VARIABLE];
  if (text === '') return null;
  if (text.length >= MIN_LENGTH) return fixedSecret(text);
  throw new UsageError(
    `${SECRET_VARIABLE}: expected at least ${MIN_LENGTH} characters, got ${text.length}. Make one with: openssl rand -hex 32`,
  );
}

/**
 * Passes a secret through a folder that all nodes share. Task 0 writes the file, and removes it on disposal. It reuses the file of
 * a killed job, which other tasks may have read already.
 *
 * @throws UsageError when the file cannot be written.
 */
export function sharedSecret(file: string, isWriter: boolean): JobSecret {
  let lastTrustedSecret: string | null = null;
  const read = (): string | null => {
    try {
      const { text, isOpenToOthers } = readPrivateFile(file);
      // Another user could have planted or read the secret, unless the file is this user's own and private.
      if (!isOpenToOthers && statSync(file).uid === (process.getuid?.() ?? 0)) lastTrustedSecret = text;
    } catch {
      // The file is not there yet, or task 0 has removed it.
    }
    return lastTrustedSecret;
  };
  const isNewFolder = !existsSync(dirname(file));
  try {
    if (isWriter && read() === null) writePrivateFile(file, newSecret());
  } catch (cause) {
    const message = `The job's secret cannot be written to ${file}: ${(cause as Error).message}.`;
    throw new UsageError(`${message} Set ${SECRET_VARIABLE} instead.`, { cause });
  }
  let shouldRemove = isWriter;
  return {
    file,
    read,
    [Symbol.dispose]() {
      if (!shouldRemove) return;
      shouldRemove = false;
      try {
        rmSync(file, { force: true });
        if (isNewFolder) rmdirSync(dirname(file));
      } catch {
        // Another job has taken the run, or has put something into the folder.
      }
    },
  };
}
