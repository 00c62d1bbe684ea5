// Divides the ports of `--port-range`. The lowest tenth is for the rendezvous, the coordinator and the dashboard. Workers
// never take those, so a coordinator's port is still free when its successor starts.
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { PortInUseError, UsageError } from './errors.ts';

const MIN_PORTS = 10;
const MIN_RESERVED = 3;
/** ZeroMQ frees a closed socket's port a moment later, so the ports are tried several times. */
const [NUM_ROUNDS, ROUND_MS] = [10, 200];
/** ZeroMQ tells a socket's monitor of a failed bind, which often overwrites the error with EAGAIN. */
const IN_USE = ['EADDRINUSE', 'EAGAIN'];
const HOW_MANY = 'A host needs 10 ports for each of its workers, and 10 more';

/** The remedy for a port that another host cannot reach. */
export const FIREWALL_ADVICE =
  'If a firewall blocks that port, have a range of TCP ports opened between all hosts, and name it with --port-range=FIRST-LAST';

/** Checks a flag's value of the form `FIRST-LAST`. @throws UsageError */
export function checkPortRange(flag: string, value: unknown): string {
  const text = String(value);
  const [first = 0, last = 0] = /^\d+-\d+$/.test(text) ? text.split('-').map(Number) : [];
  if (first >= 1_024 && last <= 65_535 && last - first + 1 >= MIN_PORTS) return text;
  throw new UsageError(
    `${flag}: expected FIRST-LAST with at least ${MIN_PORTS} ports from 1024 to 65535, such as 20000-20099, got '${text}'. ${HOW_MANY}.`,
  );
}

/** Returns the ports of a range that one kind of server tries, in order. Without a range, any port will do. */
export function portsFor(
  server: 'rendezvous' | 'coordinator' | 'worker',
  range: string | undefined,
): number[] | undefined {
  if (range === undefined || range === '') return undefined;
  const [first = 0, last = 0] = range.split('-').map(Number);
  const all = Array.from({ length: last - first + 1 }, (_, index) => first + index);
  const numReserved = Math.max(MIN_RESERVED, Math.floor(all.length / 10));
  const numRendezvous = Math.floor(numReserved / 2);
  if (server === 'rendezvous') return all.slice(0, numRendezvous);
  if (server === 'coordinator') return all.slice(numRendezvous);
  // With a random start, a new process group seldom gets the ports that its predecessor's peers may still dial.
  const start = randomInt(numReserved, all.length);
  return [...all.slice(start), ...all.slice(numReserved, start)];
}

/**
 * Calls `listen` with one port after another until one is free. Without `ports` it passes 0, for which the system chooses.
 *
 * @param what - Names the server in the error.
 * @throws PortInUseError if all are in use, and any other error of `listen`
 */
export async function listenOnFreePort<T>(
  what: string,
  ports: readonly number[] | undefined,
  listen: (port: number) => Promise<T>,
): Promise<T> {
  if (ports === undefined) return await listen(0);
  for (let round = 0; round < NUM_ROUNDS; round++) {
    for (const port of ports) {
      try {
        return await listen(port);
      } catch (error) {
        const cause = error instanceof PortInUseError ? error.cause : error;
        if (!IN_USE.includes((cause as NodeJS.ErrnoException | undefined)?.code ?? '')) throw error;
      }
    }
    await sleep(ROUND_MS);
  }
  const sorted = ports.toSorted((a, b) => a - b);
  const reason = `all are in use; widen --port-range. ${HOW_MANY}`;
  throw new PortInUseError(what, `the ports ${sorted[0]} to ${sorted.at(-1)}`, { reason });
}
