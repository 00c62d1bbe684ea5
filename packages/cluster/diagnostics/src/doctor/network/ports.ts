import { once } from 'node:events';
import { createServer } from 'node:net';
import { listSome } from '@circlet/common';
import { check, type Finding } from '../finding.ts';
import { MAX_TESTED_PORTS } from '../limits.ts';
import type { HostCard } from './messages.ts';
import type { Edge } from './try-edge.ts';

/** Listens on evenly spread ports of `--port-range`, from its first to its last, and passes over those that are in use. */
export async function listenOnRange(
  host: string,
  range: string | undefined,
): Promise<Disposable & { ports: number[] }> {
  const [first = 0, last = -1] = range?.split('-').map(Number) ?? [];
  const count = Math.min(MAX_TESTED_PORTS, Math.ceil((last - first + 1) / 4));
  const listeners = await Promise.all(
    Array.from({ length: count }, async (_, index) => {
      const port = first + Math.round((index * (last - first)) / (count - 1));
      const server = createServer((socket) => socket.destroy()).listen(port, host === '*' ? '0.0.0.0' : host);
      return await once(server, 'listening').then(
        () => [{ port, server }],
        () => [],
      );
    }),
  );
  return {
    ports: listeners.flat().map(({ port }) => port),
    [Symbol.dispose]: () => listeners.flat().forEach(({ server }) => server.close()),
  };
}

/** Says for each host whether the others reach its `--port-range`. It says nothing if no host was given that flag. */
export function portFindings(cards: readonly HostCard[], edges: readonly Edge[], names: readonly string[]): Finding[] {
  if (!cards.some(({ ports = [] }) => ports.length > 0)) return [];
  const portsCheck = check('ports');
  return cards.flatMap(({ ports = [] }, host) => {
    if (ports.length === 0)
      return portsCheck.error(`no range was tested on ${names[host]}; pass --port-range there too`);
    const attempts = edges.filter(({ to }) => to === host).map(({ attempt }) => attempt);
    // A failed connection has its own finding.
    const measured = attempts.filter((attempt) => attempt?.outcome === 'measured');
    if (measured.length === 0) return [];
    const closed = [...new Set(measured.flatMap(({ closedPorts = [] }) => closedPorts))].map(String);
    const tested = `${ports.length} tested ports from ${ports[0]} to ${ports.at(-1)}`;
    return closed.length === 0
      ? portsCheck.ok(`${names[host]} accepts connections on all ${tested}`)
      : portsCheck.error(
          `${names[host]} accepts no connections on ${closed.length} of ${tested} (${listSome(closed)}); have the firewall open the whole range`,
        );
  });
}
