import { mkdirSync, readFileSync, renameSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { writePartial } from '@circlet/common';

/** Atomically writes a file that only its owner can read, even while it is being written. */
export function writePrivateFile(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  renameSync(writePartial(path, Buffer.from(text), 0o600), path);
}

export interface PrivateFile {
  readonly text: string;
  /** Whether the group or other users can read the file. */
  readonly isOpenToOthers: boolean;
}

/** Reads a secret from a file, without the white space around it. @throws the file system's error */
export function readPrivateFile(path: string): PrivateFile {
  return { text: readFileSync(path, 'utf8').trim(), isOpenToOthers: (statSync(path).mode & 0o044) !== 0 };
}
