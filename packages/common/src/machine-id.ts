import { createHash } from 'node:crypto';
import { hostname, networkInterfaces } from 'node:os';
import { readOrEmpty } from './text-file.ts';

/** Identifies this machine, on Linux until it reboots. Its name alone does not, because clones of one image share it. */
export function machineId(): string {
  const hardwareAddresses = (): string[] =>
    Object.values(networkInterfaces()).flatMap((addresses = []) => addresses.slice(0, 1).map(({ mac }) => mac));
  // Only Linux has this file.
  const bootId = readOrEmpty('/proc/sys/kernel/random/boot_id') || hardwareAddresses().join();
  return createHash('sha256').update(`${hostname()} ${bootId}`).digest('hex').slice(0, 12);
}
