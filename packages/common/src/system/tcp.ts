// What Linux offers for TCP connections, and Node does not.
import { isIPv4, type Socket } from 'node:net';
import { endianness } from 'node:os';
import { readOrEmpty } from '../text-file.ts';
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

/** Formats `tcp://10.0.0.2:50000` as the kernel's table does, `0200000A:C350`. Other endpoints give ''. */
export function connectionKey(endpoint: string): string {
  const [, host = '', port = ''] = /^tcp:\/\/(.+):(\d+)$/.exec(endpoint) ?? [];
  if (!isIPv4(host)) return '';
  const bytes = host.split('.').map(Number);
  // The kernel prints the address as one word in the host's byte order.
  const word = endianness() === 'LE' ? bytes.toReversed() : bytes;
  const hex = (value: number, digits: number): string => value.toString(16).toUpperCase().padStart(digits, '0');
  return `${word.map((byte) => hex(byte, 2)).join('')}:${hex(Number(port), 4)}`;
}

/** Tells whether a peer of a local port, whose own IPv4 address is `address`, arrives from another one. It is false if unknown. */
export function isBehindNat(address: string, port: number): boolean {
  const [word = '', localPort] = connectionKey(`tcp://${address}:${port}`).split(':');
  if (word === '') return false;
  const table = readOrEmpty('/proc/self/net/tcp') + readOrEmpty('/proc/self/net/tcp6');
  const peers = [...table.matchAll(new RegExp(`^ *\\d+: \\w+:${localPort} (\\w+):\\w+ 01 `, 'gm'))];
  return peers.length > 0 && !peers.some(([, peer]) => peer?.endsWith(word));
}
