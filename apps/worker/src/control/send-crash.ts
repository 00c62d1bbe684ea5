import { once } from 'node:events';
import { hostname } from 'node:os';
import type { Crash } from '@circlet/common';
import { encodeControl } from '@circlet/protocol';
import { DialingEnd } from '@circlet/protocol/internal';
import { decodeJoinToken } from '@circlet/security';
import { controlDialer } from './control-connection.ts';

/** The parent tries for this long to reach the coordinator. */
const REPORT_MS = 5_000;

/** Sends a dead worker's evidence to its coordinator, from the worker's parent process. */
export async function sendCrash(coordinator: string, memberToken: string, crash: Crash): Promise<void> {
  const token = memberToken === '' ? null : decodeJoinToken(memberToken);
  const finish = (): void => channel.end();
  // The coordinator answers with `goodbye`. If it is gone, the line on standard error remains.
  const { host, dial } = controlDialer(coordinator, {
    token: () => token,
    peerTimeoutMs: () => REPORT_MS,
    message: finish,
    rejected: finish,
    failed: finish,
  });
  const channel = new DialingEnd(host, {
    dial,
    greet(connection) {
      connection.closed.addEventListener('abort', finish);
      connection.send(encodeControl('crashed', { ...crash, host: hostname() }));
    },
    patienceMs: () => 0,
  });
  channel.awaitAnswer(REPORT_MS);
  await Promise.all([once(channel.ended, 'abort'), channel.keepDialing()]);
}
