import { readdirSync, readFileSync } from 'node:fs';
import { targetOf } from './processes.ts';

/**
 * Injects a network fault: it shuts down one incoming connection from another rank, which both ends see as a broken
 * link. It finds only Unix sockets, which the ranks under test use because they share a host.
 *
 * @param draw - A random number that selects the connection.
 * @returns A description of the connection.
 */
export async function dropLink(draw: number): Promise<string> {
  const links = acceptedLinks();
  const { default: koffi } = await import('koffi');
  const shutdown = koffi.load(null).func('int shutdown(int socket, int how)');
  const BOTH_WAYS = 2;
  const first = draw % Math.max(1, links.length);
  for (const { descriptor, lane } of [...links.slice(first), ...links.slice(0, first)]) {
    // A failure means that the connection has closed since it was listed, so the next one is tried.
    if (shutdown(descriptor, BOTH_WAYS) === 0) return `lane ${lane}, one of ${links.length} links`;
  }
  throw new Error('no other rank is connected to this one');
}

/** Lists the connections accepted on this process's sockets `@circlet-PID-…-LANE`. LANE names the socket's use. */
function acceptedLinks(): { readonly descriptor: number; readonly lane: string }[] {
  const CONNECTED = '03';
  const laneOf = new Map<string, string>();
  for (const line of readFileSync('/proc/net/unix', 'latin1').split('\n')) {
    // Num RefCount Protocol Flags Type St Inode Path
    const [, , , , , state, inode = '', path = ''] = line.trim().split(/\s+/);
    const [, pid, lane] = /^@circlet-(\d+)-[0-9a-f]+-(.+)$/.exec(path) ?? [];
    if (state === CONNECTED && Number(pid) === process.pid && lane !== undefined) laneOf.set(inode, lane);
  }
  return readdirSync('/proc/self/fd')
    .map(Number)
    .toSorted((a, b) => a - b)
    .flatMap((descriptor) => {
      const [, inode = ''] = /^socket:\[(\d+)\]$/.exec(targetOf(`/proc/self/fd/${descriptor}`)) ?? [];
      const lane = laneOf.get(inode);
      return lane === undefined ? [] : [{ descriptor, lane }];
    });
}
