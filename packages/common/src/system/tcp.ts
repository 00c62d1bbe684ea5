// A TCP option of Linux that Node does not offer.
import type { Socket } from 'node:net';
import { HAS_TCP_TIMEOUTS } from './features.ts';
import { cLibrary } from './native.ts';

const [IPPROTO_TCP, TCP_USER_TIMEOUT] = [6, 18];
const PROBE_AFTER_MS = 2_000;

type OptionCall = (descriptor: number, level: number, name: number, value: Int32Array, size: number) => number;
let setsockopt: OptionCall | undefined;

/**
 * Closes a connection when the peer's host has not answered for `timeoutMs`, however busy the peer's process is. Node's
 * keep-alive alone gives up after ten probes, and so after an outage of ten seconds.
 */
export function closeAfterSilence(socket: Socket, timeoutMs: number): void {
  const { fd = -1 } = (socket as { _handle?: { fd?: number } | null })._handle ?? {};
  const isSet = HAS_TCP_TIMEOUTS && setUserTimeout(fd, timeoutMs + PROBE_AFTER_MS);
  socket.setKeepAlive(true, isSet ? PROBE_AFTER_MS : timeoutMs);
}

function setUserTimeout(descriptor: number, timeoutMs: number): boolean {
  setsockopt ??= cLibrary().func('int setsockopt(int, int, int, void *value, uint32 size)') as OptionCall;
  return setsockopt(descriptor, IPPROTO_TCP, TCP_USER_TIMEOUT, Int32Array.of(timeoutMs), 4) === 0;
}
