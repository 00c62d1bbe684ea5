import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { WorkerUsageError } from '@circlet/common';
import { isLocalEndpoint, readOrEmpty } from '@circlet/common/internal';
import { decodeJoinToken, type JoinToken, readPrivateFile } from '@circlet/security';
import { joinTokenPath } from '@circlet/security/internal';
import { TurnedAwayError } from '../errors.ts';

export interface JoinTokenSources {
  /** The value of `--token-file`. */
  readonly file: string | undefined;
  /** The process's environment. The token is deleted from it, so that child processes do not inherit it. */
  readonly environment: NodeJS.ProcessEnv;
  readonly warn: (text: string) => void;
}

const POLL_MS = 200;
/** A coordinator writes its token file within this time of opening its port. */
const TOKEN_FILE_DELAY_MS = 10_000;

/** Waits for a file, the timeout or the signal. A worker may start before the coordinator writes the token file. */
export async function waitForFile(path: string, timeoutMs: number, signal: AbortSignal): Promise<void> {
  const deadlineMs = performance.now() + timeoutMs;
  while (!existsSync(path) && !signal.aborted && performance.now() < deadlineMs) await sleep(POLL_MS);
}

/**
 * Joins a coordinator on this host with the token that it has left for its own user, if there is one. A worker that came
 * first was refused before that file was written, and tries again with it. @throws as `join`
 */
export async function withOwnToken<T>(address: string, join: (token: JoinToken | null) => Promise<T>): Promise<T> {
  if (!isLocalEndpoint(address)) return await join(null);
  const file = joinTokenPath(address);
  const read = (): string => readOrEmpty(file);
  const tried = read();
  try {
    return await join(tried === '' ? null : decodeJoinToken(tried));
  } catch (error) {
    if (!(error instanceof TurnedAwayError)) throw error;
    for (let waitedMs = 0; waitedMs < TOKEN_FILE_DELAY_MS && read() === tried; waitedMs += POLL_MS)
      await sleep(POLL_MS);
    if (read() === tried) throw error;
    return await withOwnToken(address, join);
  }
}

/** Reads the join token, the keys that admit a worker to a run, if given. @throws WorkerUsageError, JoinTokenError */
export function readJoinToken({ file, environment, warn }: JoinTokenSources): JoinToken | null {
  const fromEnvironment = environment['CIRCLET_TOKEN'];
  delete environment['CIRCLET_TOKEN'];
  if (file === undefined) return fromEnvironment === undefined ? null : decodeJoinToken(fromEnvironment);
  try {
    const { text, isOpenToOthers } = readPrivateFile(file);
    if (isOpenToOthers) warn(`other users can read ${file} and join in your place. Run: chmod 600 ${file}`);
    return decodeJoinToken(text);
  } catch (cause) {
    if (!('syscall' in (cause as object))) throw cause;
    throw new WorkerUsageError(`--token-file: cannot read ${file}: ${(cause as Error).message}`, { cause });
  }
}

/** Returns the CURVE options with which the worker's socket and the coordinator authenticate each other. */
export function joinKeys(token: JoinToken | null): object {
  if (token === null) return {};
  const { coordinatorKey, joinKeys: keys } = token;
  return { curveServerKey: coordinatorKey, curvePublicKey: keys.publicKey, curveSecretKey: keys.secretKey };
}

/** Explains a failed handshake to the user. `wasAnswered` means that a coordinator refused the token. */
export function explainRejection(token: JoinToken | null, wasAnswered: boolean): string {
  if (token === null) {
    return (
      'it closed the connection at once. If it needs a join token, ' +
      "pass the token's file with --token-file or its text in CIRCLET_TOKEN"
    );
  }
  const until = new Date(token.expiresAtMs).toISOString();
  return wasAnswered
    ? `it rejected this join token, which was valid until ${until}. Pass the newest token of this run`
    : 'the join token belongs to another run, or the coordinator was started with --security=plain. ' +
        'Pass the token of this run';
}
