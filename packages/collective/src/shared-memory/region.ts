import { randomBytes } from 'node:crypto';
import { closeSync, constants, fstatSync, ftruncateSync, openSync, readSync, writeSync } from 'node:fs';
import { loadLibC } from './libc.ts';

/**
 * One rank's shared memory, which that rank writes and the other ranks of its host read. It is an anonymous file (Linux's
 * memfd_create), so nothing is left behind however its process ends, and the size of /dev/shm does not matter.
 *
 * Disposing closes the descriptor. Existing mappings stay valid, even after the owner has died.
 */
export interface Region extends Disposable {
  readonly descriptor: number;
  /** Tells other ranks where the region is: `memfd:PID:DESCRIPTOR:TOKEN`. The region begins with that random token. */
  readonly endpoint: string;
}

/** Pages are allocated only when they are first written. */
export const REGION_BYTES: number = 32 * 1_048_576;
const TOKEN_BYTES = 16;
const ENDPOINT = /^memfd:(\d+):(\d+):([0-9a-f]{32})$/;

/** At most this many threads of a rank can work on an all-reduce in shared memory, as each needs room in the region. */
export const MAX_THREADS = 4;

/** Creates this rank's region. Returns null if the system has no memfd. */
export function createRegion(): Region | null {
  const descriptor = loadLibC()?.memfdCreate('circlet') ?? -1;
  if (descriptor < 0) return null;
  try {
    const token = randomBytes(TOKEN_BYTES);
    ftruncateSync(descriptor, REGION_BYTES);
    writeSync(descriptor, token, 0, TOKEN_BYTES, 0);
    return regionOf(descriptor, `memfd:${process.pid}:${descriptor}:${token.toString('hex')}`);
  } catch {
    closeSync(descriptor);
    return null;
  }
}

/** Opens a rank's region. Returns null if it is out of reach, as on another host, in another container or of another user. */
export function openRegion(endpoint: string): Region | null {
  const [, pid, number, token] = ENDPOINT.exec(endpoint) ?? [];
  if (token === undefined) return null;
  let descriptor: number | undefined;
  try {
    descriptor = openSync(`/proc/${pid}/fd/${number}`, constants.O_RDWR);
    const head = Buffer.alloc(TOKEN_BYTES);
    // Touching a mapping beyond the end of a shorter file would kill the process with SIGBUS.
    if (fstatSync(descriptor).size >= REGION_BYTES) {
      readSync(descriptor, head, 0, TOKEN_BYTES, 0);
      if (head.toString('hex') === token) return regionOf(descriptor, endpoint);
    }
  } catch {
    // The caller falls back to sockets.
  }
  if (descriptor !== undefined) closeSync(descriptor);
  return null;
}

/** Returns the ID of the process that has created a region, or NaN for a malformed endpoint. */
export function ownerOf(endpoint: string): number {
  return Number(ENDPOINT.exec(endpoint)?.[1]);
}

function regionOf(descriptor: number, endpoint: string): Region {
  let isOpen = true;
  return {
    descriptor,
    endpoint,
    [Symbol.dispose]() {
      // Closing twice could close a descriptor that the system has since reused.
      if (isOpen) closeSync(descriptor);
      isOpen = false;
    },
  };
}
