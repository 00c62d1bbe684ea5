import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { replaceFileSync } from '@circlet/common';
import { rmSync, withRoomSync, writeFileSync } from '@circlet/common/internal/files';
import { isPublicKey, type JobKeys, type MintedToken } from '@circlet/security';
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
  const write = (partial: string): void =>
    writeFileSync(partial, `${JSON.stringify(kept)}\n`, { mode: 0o600, flush: true });
  // The next write of the coordinator's state flushes the folder.
  withRoomSync(folder, () => replaceFileSync(join(folder, KEYS_FILE), write));
}

/** @throws StateDamagedError */
export function readKeys(folder: string): KeptKeys {
  const path = join(folder, KEYS_FILE);
  if (!existsSync(path)) throw new StateDamagedError(path, 'expected the keys of the run, found no such file');
  const result = keptKeys.safeParse(tryParseJson(readFileSync(path, 'utf8')));
  // The schema's message could reveal part of a key, so it is left out.
  if (!result.success) throw new StateDamagedError(path, 'expected the keys of the run, found something else');
  return result.data;
}

export function removeKeys(folder: string): void {
  rmSync(join(folder, KEYS_FILE), { force: true });
}

const publicKey = z.string().refine(isPublicKey);
const keyPair = z.strictObject({ publicKey, secretKey: publicKey });
const keptKeys: z.ZodType<KeptKeys> = z.strictObject({
  keys: z.strictObject({ coordinator: keyPair, member: keyPair }),
  minted: z.array(z.strictObject({ publicKey, expiresAtMs: z.number() })),
});
