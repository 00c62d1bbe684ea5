// Linux lists each TCP socket with the user who made it, so a server can tell who is at the other end of a local connection.
import type { Socket } from 'node:net';
import { readOrEmpty } from '../text-file.ts';
import { diagnosedPeerUser } from './socket-diagnostics.ts';
import { connectionKey } from './tcp.ts';

/** A user namespace shows all users outside it under this ID. */
const OVERFLOW_USER = 65534;
/** A table is read in pieces, and may skip a socket while others close. */
const TABLES = ['tcp', 'tcp6', 'tcp', 'tcp6'];

/** Tells whether a connection comes from a process of this user on this host. It is false if the system does not say. */
export function isFromOwnUser(socket: Socket): boolean {
  const user = process.getuid?.();
  if (user === OVERFLOW_USER && !readOrEmpty('/proc/self/uid_map').includes('4294967295')) return false;
  const peer = diagnosedPeerUser(socket) ?? listedPeerUser(socket);
  return peer !== undefined && peer === user;
}

/** Reading the tables takes milliseconds, but some kernels and sandboxes answer no question about a single socket. */
function listedPeerUser({ localAddress, localPort, remoteAddress, remotePort }: Socket): number | undefined {
  // The columns are both endpoints, four of TCP's state, the user, a timeout and the inode. A socket that its process has
  // closed has the inode 0, and seems to be root's.
  const endpoints = `${endpointPattern(remoteAddress, remotePort)} ${endpointPattern(localAddress, localPort)}`;
  const row = new RegExp(`: ${endpoints}(?: +\\S+){4} +(\\d+) +\\d+ +[1-9]`);
  for (const table of TABLES) {
    const [, found] = row.exec(readOrEmpty(`/proc/self/net/${table}`)) ?? [];
    if (found !== undefined) return Number(found);
  }
  return undefined;
}

/** An IPv6 socket reaches an IPv4 address by its mapped form. Of IPv6's own addresses, only the loopback is looked up. */
function endpointPattern(address: string = '', port: number = 0): string {
  if (address === '::1') return connectionKey(`tcp://0.0.0.1:${port}`).padStart(37, '0');
  return `(?:0{16}FFFF0000)?${connectionKey(`tcp://${address}:${port}`) || 'unknown'}`;
}
