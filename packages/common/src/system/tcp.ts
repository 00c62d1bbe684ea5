// Linux's TCP options that neither Node nor ZeroMQ offers.
import { readdirSync } from 'node:fs';
import type { Socket } from 'node:net';
import { HAS_TCP_TIMEOUTS } from './features.ts';
import { cLibrary } from './native.ts';

const [IPPROTO_TCP, TCP_USER_TIMEOUT, TCP_RTO_MAX_MS] = [6, 18, 44];
const PROBE_AFTER_MS = 2_000;
/** This is the lowest value that Linux accepts. */
const MAX_RETRANSMIT_MS = 1_000;
/** Connections open in bursts, and one scan covers a whole burst. */
const SCAN_DELAY_MS = 200;

type OptionCall = (descriptor: number, level: number, name: number, value: Int32Array, size: unknown) => number;
let setsockopt: OptionCall | undefined;
let getsockopt: OptionCall | undefined;
let scan: NodeJS.Timeout | undefined;

/**
 * Closes a connection when the peer's host has not answered for `timeoutMs`, however busy the peer's process is. Node's
 * keep-alive alone gives up after ten probes, and so after an outage of ten seconds.
 */
export function closeAfterSilence(socket: Socket, timeoutMs: number): void {
  const { fd = -1 } = (socket as { _handle?: { fd?: number } | null })._handle ?? {};
  const isSet = HAS_TCP_TIMEOUTS && setOption(fd, TCP_USER_TIMEOUT, timeoutMs + PROBE_AFTER_MS);
  if (isSet) setOption(fd, TCP_RTO_MAX_MS, MAX_RETRANSMIT_MS);
  socket.setKeepAlive(true, isSet ? PROBE_AFTER_MS : timeoutMs);
}

/**
 * Makes connections resume within a second after an outage, on Linux 6.15 and later. TCP otherwise doubles the pause between
 * its retransmissions. ZeroMQ hides its descriptors, so this applies to all of this process that have a TCP_USER_TIMEOUT.
 */
export function retransmitPromptly(): void {
  if (!HAS_TCP_TIMEOUTS) return;
  scan ??= setTimeout(() => {
    scan = undefined;
    try {
      for (const descriptor of readdirSync('/proc/self/fd').map(Number)) {
        if (getOption(descriptor, TCP_USER_TIMEOUT) > 0) setOption(descriptor, TCP_RTO_MAX_MS, MAX_RETRANSMIT_MS);
      }
    } catch {
      // Without /proc the connections resume as late as on an older kernel, for which the timeouts allow.
    }
  }, SCAN_DELAY_MS).unref();
}

function setOption(descriptor: number, name: number, value: number): boolean {
  setsockopt ??= cLibrary().func('int setsockopt(int, int, int, void *value, uint32 size)') as OptionCall;
  return setsockopt(descriptor, IPPROTO_TCP, name, Int32Array.of(value), 4) === 0;
}

/** Returns 0 for a descriptor that is no TCP socket. */
function getOption(descriptor: number, name: number): number {
  getsockopt ??= cLibrary().func('int getsockopt(int, int, int, void *value, void *size)') as OptionCall;
  const value = Int32Array.of(0);
  getsockopt(descriptor, IPPROTO_TCP, name, value, Uint32Array.of(4));
  return value[0] ?? 0;
}
