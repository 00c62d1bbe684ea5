// Divides the ports of `--port-range`. The lowest are for the rendezvous of the jobs that share a host, and the next for their
// coordinators and dashboards. Workers never take those, so a coordinator's port is still free when its successor starts.
import { randomInt } from 'node:crypto';
import { isIP } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { hostForOthers, isLoopback } from './advertised-host.ts';
import { commandLine } from './command-line.ts';
import { PortInUseError, UsageError } from './errors.ts';

const MIN_PORTS = 10;
/** A task tries each port of the rendezvous in turn, so their number is limited. */
const [MAX_RENDEZVOUS_PORTS, MAX_COORDINATOR_PORTS] = [32, 9];
/** This port lies between those that jobs take under a scheduler and with `--hosts`. */
const DOCTOR_PORT = 29_999;
/** ZeroMQ frees a closed socket's port a moment later, so the ports are tried several times. */
const [NUM_ROUNDS, ROUND_MS] = [10, 200];
/** ZeroMQ tells a socket's monitor of a failed bind, which often overwrites the error with EAGAIN. */
const IN_USE = ['EADDRINUSE', 'EAGAIN'];
const HOW_MANY = 'Allow 10 ports for each worker of a host, and 10 more';

/** The remedy for a port that another host cannot reach. */
export const FIREWALL_ADVICE =
  'If a firewall blocks that port, have a range of TCP ports opened between all hosts, and name it with --port-range=FIRST-LAST';

/** The remedy for a host whose own address is not the one at which other hosts reach it. */
export const NAT_ADVICE =
  'Workers must reach each other at their own addresses, so start a container with --network=host, and join separate networks with a VPN';

/** Returns a space and the sentence that says how to test the connections to a server, or nothing for one on the loopback. */
export function networkTest(address: string, portRange: string | undefined): string {
  const host = hostForOthers(address);
  if (isLoopback(host)) return '';
  const end =
    portRange === undefined || portRange === '' ? DOCTOR_PORT : `${portRange.split('-')[1]} --port-range=${portRange}`;
  const peer = `tcp://${isIP(host) === 6 ? `[${host}]` : host}:${end}`;
  const bind = isIP(host) === 0 ? `tcp://0.0.0.0:${end}` : peer;
  const doctor = commandLine('doctor');
  return ` To test the network, run '${doctor} --bind=${bind}' on ${host}, and '${doctor} --peer=${peer}' on the other host.`;
}

/** Checks a flag's value of the form `FIRST-LAST`. @throws UsageError */
export function checkPortRange(flag: string, value: unknown): string {
  const text = String(value);
  const [first = 0, last = 0] = /^\d+-\d+$/.test(text) ? text.split('-').map(Number) : [];
  if (first >= 1_024 && last <= 65_535 && last - first + 1 >= MIN_PORTS) return text;
  throw new UsageError(
    `${flag}: expected FIRST-LAST with ports from 1024 to 65535, got '${text}'. ${HOW_MANY}, as in 20000-20019 for one worker.`,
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
  const tenth = Math.floor(all.length / 10);
  const numRendezvous = Math.min(tenth, MAX_RENDEZVOUS_PORTS);
  if (server === 'rendezvous') return all.slice(0, numRendezvous);
  const numReserved = numRendezvous + Math.min(tenth, MAX_COORDINATOR_PORTS);
  const ofWorkers = fromRandomStart(all.slice(numReserved));
  return server === 'worker' ? ofWorkers : [...all.slice(numRendezvous, numReserved), ...ofWorkers];
}

/** With a random start, a new server seldom gets a port that the peers of a dead one may still dial. */
function fromRandomStart(ports: readonly number[]): number[] {
  const start = randomInt(ports.length);
  return [...ports.slice(start), ...ports.slice(0, start)];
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
  throw new PortInUseError(what, `the ports ${sorted[0]} to ${sorted.at(-1)}`, {
    reason,
    cause: { code: 'EADDRINUSE' },
  });
}
