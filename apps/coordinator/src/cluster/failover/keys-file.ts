import { createHash } from 'node:crypto';
import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { replaceFileSync } from '@circlet/common';
import { partialOf } from '@circlet/common/internal';
import { rmSync, withRoomSync, writeFileSync } from '@circlet/common/internal/files';
import { tryRemove } from '@circlet/common/internal/folders';
import { HAS_FILE_MODES } from '@circlet/common/system';
import { isPublicKey, type JobKeys, type MintedToken, writePrivateFile } from '@circlet/security';
import { tokenFolder } from '@circlet/security/internal';
import * as z from 'zod';
import { StateDamagedError } from '../../errors.ts';
import { KEYS_FILE } from '../run-folder/file-names.ts';
import { tryParseJson } from '../run-folder/json-file.ts';

/** The keys that secure a run's connections. A coordinator that replaces a killed one needs the same keys. */
export interface KeptKeys {
  readonly keys: JobKeys;
  /** The issued join tokens, without their secrets. Workers that hold them may not have joined yet. */
  readonly minted: readonly MintedToken[];
}

/** Saves the run's keys for a failover, in a file that only its owner can read. */
export function writeKeys(folder: string, kept: KeptKeys): void {
  const text = `${JSON.stringify(kept)}\n`;
  if (!withRoomSync(folder, () => keepsFilesPrivate(folder))) return writePrivateFile(pathInHome(folder), text);
  const write = (partial: string): void => writeFileSync(partial, text, { mode: 0o600, flush: true });
  // The next write of the coordinator's state flushes the folder.
  withRoomSync(folder, () => replaceFileSync(join(folder, KEYS_FILE), write));
}

/** Some shares give all files the same mode, whichever is asked for. */
function keepsFilesPrivate(folder: string): boolean {
  const probe = partialOf(join(folder, KEYS_FILE));
  writeFileSync(probe, '', { mode: 0o600 });
  const { mode } = statSync(probe);
  rmSync(probe);
  return !HAS_FILE_MODES || (mode & 0o044) === 0;
}

/** The keys of a run on such a share are kept with the user's tokens. */
function pathInHome(folder: string): string {
  return join(tokenFolder(), `run-${createHash('sha256').update(realpathSync(folder)).digest('hex')}.keys`);
}

/** @throws StateDamagedError */
export function readKeys(folder: string): KeptKeys {
  const inRun = join(folder, KEYS_FILE);
  const path = existsSync(inRun) ? inRun : pathInHome(folder);
  if (!existsSync(path)) throw new StateDamagedError(inRun, `expected the keys there or in ${path}, found neither`);
  const result = keptKeys.safeParse(tryParseJson(readFileSync(path, 'utf8')));
  // The schema's message could reveal part of a key, so it is left out.
  if (!result.success) throw new StateDamagedError(path, 'expected the keys of the run, found something else');
  return result.data;
}

export function removeKeys(folder: string): void {
  rmSync(join(folder, KEYS_FILE), { force: true });
  tryRemove(pathInHome(folder));
}

const publicKey = z.string().refine(isPublicKey);
const keyPair = z.strictObject({ publicKey, secretKey: publicKey });
const keptKeys: z.ZodType<KeptKeys> = z.strictObject({
  keys: z.strictObject({ coordinator: keyPair, member: keyPair }),
  minted: z.array(z.strictObject({ publicKey, expiresAtMs: z.number() })),
});
