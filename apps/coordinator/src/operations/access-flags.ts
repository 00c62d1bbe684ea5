import { UsageError } from '@circlet/common';
import { isLoopback, type PageFlags, SECURITY_MODES, type SecurityMode } from '@circlet/security';
import type { AccessOptions } from '../security/job-security.ts';

/** The options of `launch` and `serve` that control access to the job. */
export interface AccessFlags extends PageFlags {
  readonly security?: string;
  readonly tokenFile?: string;
  readonly tokenMinutes: number;
}

/**
 * @param bind null: the launcher starts the workers
 * @throws UsageError
 */
export function accessOptions(flags: AccessFlags, bind: string | null): AccessOptions {
  return {
    mode: securityMode(flags, bind),
    tokenFile: flags.tokenFile,
    tokenMs: 60_000 * flags.tokenMinutes,
  };
}

/**
 * Workers of this host that come on their own need nothing; those that the launcher starts are given a token, since other users of
 * this host can reach its sockets too; between hosts everything is encrypted.
 *
 * @throws UsageError
 */
function securityMode({ security }: AccessFlags, bind: string | null): SecurityMode {
  if (security === undefined) {
    if (bind === null) return 'authenticated';
    return isLoopback(hostOf(bind)) ? 'plain' : 'encrypted';
  }
  const mode = SECURITY_MODES.find((name) => name === security);
  if (mode === undefined) {
    throw new UsageError(`--security: expected one of ${SECURITY_MODES.join(', ')}, got '${security}'`);
  }
  return mode;
}

/** What is worth a warning at the start, or null. */
export function accessWarning({ mode }: AccessOptions, bind: string): string | null {
  if (mode !== 'plain' || isLoopback(hostOf(bind))) return null;
  return (
    `--security=plain on ${hostOf(bind)} lets anyone who reaches this address join, ` +
    'read and change the training. Omit the flag unless nobody else is on this network.'
  );
}

/** Of tcp://HOST:PORT. */
function hostOf(bind: string): string {
  return bind.replace(/^tcp:\/\//, '').replace(/:[^:]*$/, '');
}
