import { existsSync, statSync } from 'node:fs';
import { UsageError } from '@circlet/common';
import { assertUnused, hostAndPort, readOrEmpty } from '@circlet/common/internal';
import { isLoopback, type PageFlags, SECURITY_MODES, type SecurityMode } from '@circlet/security';
import type { AccessOptions } from '../cluster/security/job-security.ts';

/** The options of `launch` and `serve` that control access to the job. */
export interface AccessFlags extends PageFlags {
  readonly security?: string;
  readonly tokenFile?: string;
  readonly tokenMinutes: number;
}

/**
 * Returns how the job authenticates its workers.
 * @param bind - The address that workers join at, or null if the coordinator starts them all on this host.
 * @throws UsageError
 */
export function accessOptions(flags: AccessFlags, bind: string | null): AccessOptions {
  // A killed coordinator leaves its token behind, which is of no use to anybody.
  const { tokenFile = '' } = flags;
  const isFile = existsSync(tokenFile) && statSync(tokenFile).isFile();
  if (!isFile || !/^circlet1-\S+\s*$/.test(readOrEmpty(tokenFile))) assertUnused('--token-file', [tokenFile]);
  return { mode: securityMode(flags, bind), tokenFile: flags.tokenFile, tokenMs: 60_000 * flags.tokenMinutes };
}

/**
 * Workers need a token even on loopback, because other users of the host can reach it. Traffic between hosts is encrypted.
 * @throws UsageError
 */
function securityMode({ security }: AccessFlags, bind: string | null): SecurityMode {
  if (security === undefined) {
    return bind === null || isLoopback(hostAndPort(bind).host) ? 'authenticated' : 'encrypted';
  }
  const mode = SECURITY_MODES.find((name) => name === security);
  if (mode === undefined) {
    throw new UsageError(`--security: expected one of ${SECURITY_MODES.join(', ')}, got '${security}'`);
  }
  return mode;
}

/** Returns a warning if the job is unprotected on a network, and otherwise null. */
export function accessWarning({ mode }: AccessOptions, bind: string): string | null {
  if (mode !== 'plain' || isLoopback(hostAndPort(bind).host)) return null;
  return (
    `--security=plain on ${hostAndPort(bind).host} lets anyone who reaches this address join, ` +
    'read and change the training. Omit the flag unless nobody else is on this network.'
  );
}
