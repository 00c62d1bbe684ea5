import type { BindOptions } from '@circlet/collective';
import type { SecurityMode } from '@circlet/security';
import { type BesidePeer, besidePeer, columns, geometricMean, row } from '../report.ts';
import type { AllReduceBenchOptions, TransportName } from './options.ts';
import { taskOf, type Wiring } from './task.ts';
import { startGloo, startOurs } from './teams.ts';

/** The times of one transport and of Gloo at one size. */
export interface Cell extends BesidePeer {
  /** The transport and its security mode, such as `tcp auth`. */
  readonly transport: string;
  readonly processes: number;
  readonly megabytes: number;
}

export interface AllReduceReport {
  /** Gloo's time divided by Circlet's, by cell, such as `ipc 2×64MB`. It is empty without Gloo. */
  readonly ratios: Readonly<Record<string, number>>;
  readonly geomean: number | null;
  readonly cells: readonly Cell[];
  readonly versions: { readonly node: string; readonly peer: string | null };
}

/** Many processes on few cores answer heartbeats late. */
const BUSY_PEER_TIMEOUT_MS = 60_000;

/** Times all cells and prints them as they come. */
export async function timeAllReduce(options: AllReduceBenchOptions): Promise<AllReduceReport> {
  const cells: Cell[] = [];
  let peerVersion: string | null = null;
  for (const processes of options.worlds) {
    const perNode = processes / options.nodes;
    await using ours = await startOurs(processes, (rank) => wiringsOf(options, Math.floor(rank / perNode)));
    await using gloo = options.peerPython === null ? null : await startGloo(options.peerPython, processes);
    peerVersion = gloo?.version ?? null;
    const beside = gloo === null ? '' : ` beside Gloo (${gloo.version})`;
    const layout = options.nodes === 1 ? processes : `${options.nodes} nodes of ${perNode}`;
    console.log(`${layout} processes, ${options.wire} on the wire${beside}, milliseconds`);
    const names = Object.keys(ours.plans);
    console.log(tableHead(names));
    for (const megabytes of options.sizes) {
      const task = taskOf(megabytes);
      const seconds: Record<string, number[]> = Object.fromEntries(names.map((name) => [name, []]));
      const peerSeconds: number[] = [];
      for (let pair = 0; pair < options.pairs; pair++) {
        for (const transport of names) {
          seconds[transport]?.push(await ours.turn({ transport, ...task }));
        }
        if (gloo !== null) peerSeconds.push(await gloo.turn(task));
      }
      const rowCells = names.map((transport) =>
        cellOf({ transport, processes, megabytes }, seconds[transport] ?? [], peerSeconds),
      );
      cells.push(...rowCells);
      console.log(tableRow(megabytes, rowCells));
    }
  }
  const ratios = Object.fromEntries(cells.flatMap((cell) => (cell.ratio === null ? [] : [[nameOf(cell), cell.ratio]])));
  return {
    ratios,
    geomean: geometricMean(Object.values(ratios)),
    cells,
    versions: { node: process.version, peer: peerVersion },
  };
}

/**
 * Returns the wiring of each column. On one node all use the ring, so that a column shows the same algorithm at all
 * sizes. Several nodes get a job's defaults: shared memory within each, TCP between them, and a measured plan.
 */
function wiringsOf({ transports, wire, security, nodes }: AllReduceBenchOptions, node: number): Record<string, Wiring> {
  if (nodes > 1) {
    const bind = { host: `127.0.0.${1 + node}`, peerTimeoutMs: BUSY_PEER_TIMEOUT_MS };
    return Object.fromEntries(security.map((mode) => [`job${MODE_SUFFIX[mode]}`, { bind, wire, security: mode }]));
  }
  const bindOf = (transport: TransportName): BindOptions => ({
    sharedMemory: transport === 'shm',
    ...(transport === 'tcp' ? { host: '127.0.0.1' } : {}),
  });
  return Object.fromEntries(
    transports.flatMap((transport) =>
      security.map((mode) => [
        `${transport}${MODE_SUFFIX[mode]}`,
        { bind: bindOf(transport), connect: { algorithm: 'ring' }, wire, security: mode } satisfies Wiring,
      ]),
    ),
  );
}

/** The suffixes are short because columns are narrow. */
const MODE_SUFFIX: Readonly<Record<SecurityMode, string>> = { plain: '', authenticated: ' auth', encrypted: ' enc' };

/** @param peerSeconds - Gloo's times, in the order of `seconds`. It is empty without Gloo. */
export function cellOf(
  key: Pick<Cell, 'transport' | 'processes' | 'megabytes'>,
  seconds: readonly number[],
  peerSeconds: readonly number[],
): Cell {
  return {
    ...key,
    ...besidePeer(seconds, peerSeconds),
  };
}

export function nameOf({ transport, processes, megabytes }: Cell): string {
  return `${transport} ${processes}×${megabytes}MB`;
}

function tableHead(transports: readonly string[]): string {
  const names = [...transports, 'Gloo', ...transports.map((name) => `${name}×`)];
  return `${''.padEnd(16)}${names.map((name) => name.padStart(10)).join('')}`;
}

/** A size in one line: our transports' milliseconds, the peer's, and the ratios. */
export function tableRow(megabytes: number, cells: readonly Cell[]): string {
  const milliseconds = (seconds: number | null | undefined) => (seconds == null ? null : 1000 * seconds);
  const times = [...cells.map(({ seconds }) => milliseconds(seconds)), milliseconds(cells[0]?.peerSeconds)];
  return row(`${megabytes} MB`, times) + columns(cells.map(({ ratio }) => ratio));
}
