// Asks Linux about one TCP socket over netlink, as `ss` does. The layouts are those of linux/inet_diag.h.
import { isIPv4, type Socket } from 'node:net';
import { cLibrary } from './native.ts';

const [AF_INET, AF_INET6, AF_NETLINK] = [2, 10, 16];
const [SOCK_DGRAM, SOCK_CLOEXEC, NETLINK_SOCK_DIAG, IPPROTO_TCP] = [2, 0x80000, 4, 6];
const [SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, MSG_DONTWAIT, TCP_LISTEN] = [20, 1, 0x40, 10];
/** These are byte offsets, which include the 16 bytes of netlink's header. */
const REQUEST = {
  type: 4,
  flags: 6,
  family: 16,
  protocol: 17,
  ports: 24,
  source: 28,
  destination: 44,
  cookie: 64,
  end: 72,
};
const REPLY = { type: 4, state: 17, user: 80, inode: 84, end: 88 };

type Transfer = (descriptor: number, bytes: Buffer, numBytes: number, flags: number) => number;
let netlink: { readonly descriptor: number; readonly send: Transfer; readonly receive: Transfer } | undefined;

/** Returns the user of the open socket at the other end of a loopback connection, or undefined if Linux does not say. */
export function diagnosedPeerUser(socket: Socket): number | undefined {
  const { localAddress = '', localPort = 0, remoteAddress = '', remotePort = 0 } = socket;
  const [source, destination] = [bytesOf(remoteAddress), bytesOf(localAddress)];
  if (process.platform !== 'linux' || source === null || destination === null) return undefined;
  const request = Buffer.alloc(REQUEST.end).fill(0xff, REQUEST.cookie);
  request.writeUInt32LE(REQUEST.end);
  request.writeUInt16LE(SOCK_DIAG_BY_FAMILY, REQUEST.type);
  request.writeUInt16LE(NLM_F_REQUEST, REQUEST.flags);
  request[REQUEST.family] = isIPv4(remoteAddress) ? AF_INET : AF_INET6;
  request[REQUEST.protocol] = IPPROTO_TCP;
  request.writeUInt16BE(remotePort, REQUEST.ports);
  request.writeUInt16BE(localPort, REQUEST.ports + 2);
  request.set(source, REQUEST.source);
  request.set(destination, REQUEST.destination);

  const { descriptor, send, receive } = (netlink ??= openNetlink());
  const reply = Buffer.alloc(REPLY.end);
  // The kernel has answered when `send` returns. The rest of a longer reply is dropped.
  send(descriptor, request, request.length, 0);
  receive(descriptor, reply, reply.length, MSG_DONTWAIT);
  if (reply.readUInt16LE(REPLY.type) !== SOCK_DIAG_BY_FAMILY) return undefined;
  // For a connection that is gone, the kernel names a listener on the same port. A closed socket has the inode 0.
  if (reply[REPLY.state] === TCP_LISTEN || reply.readUInt32LE(REPLY.inode) === 0) return undefined;
  return reply.readUInt32LE(REPLY.user);
}

function openNetlink(): NonNullable<typeof netlink> {
  const open = cLibrary().func('int socket(int family, int type, int protocol)');
  return {
    descriptor: open(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG) as number,
    send: cLibrary().func('long send(int, void *bytes, size_t, int)') as Transfer,
    receive: cLibrary().func('long recv(int, void *bytes, size_t, int)') as Transfer,
  };
}

/** Returns the bytes of an IPv4 address or of IPv6's loopback, or null for any other address. */
function bytesOf(address: string): number[] | null {
  if (address === '::1') return [...new Uint8Array(15), 1];
  return isIPv4(address) ? address.split('.').map(Number) : null;
}
