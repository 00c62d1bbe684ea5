import { SECURITY_MODES, type SecurityMode } from '@circlet/security';
import { type Flags, readFlags } from '../command-line.ts';

/** Circlet's ranks use shared memory, or ZeroMQ over Unix sockets or TCP. */
export const TRANSPORTS = ['shm', 'ipc', 'tcp'] as const;
export type TransportName = (typeof TRANSPORTS)[number];

export const WIRES = ['fp32', 'bf16'] as const;
export type WireType = (typeof WIRES)[number];

/** The buffer sizes, in megabytes (10⁶ bytes) of float32. IResNet100's gradients have 261. */
export const SIZES: readonly number[] = [1, 4, 16, 64, 261];

export interface AllReduceBenchOptions {
  /** The world sizes. Each gets a table. */
  readonly worlds: readonly number[];
  /** The number of nodes among which the processes are divided. Each node has a loopback address of its own. */
  readonly nodes: number;
  readonly sizes: readonly number[];
  readonly transports: readonly TransportName[];
  /** The type on the wire for ipc and tcp. Gloo always sends float32. */
  readonly wire: WireType;
  /** The security modes. Each gets a column for each transport. */
  readonly security: readonly SecurityMode[];
  /** The number of times that Circlet and Gloo take turns at each size. */
  readonly pairs: number;
  /** A Python that can import PyTorch, or null to time only Circlet. */
  readonly peerPython: string | null;
  /** Prints one JSON object as the last line. */
  readonly json: boolean;
}

export const USAGE: string = `Times all-reduce between processes of this host, and PyTorch's Gloo in turn. Ratios are Gloo's time over ours: above 1 is faster.

  npx nx run bench:allreduce --peer-python=python3     2 processes, ${SIZES.join(', ')} MB
  npx nx run bench:allreduce --peer-python=python3 --nodes=2     two nodes of 1, 4 and 8 processes, 64 MB

  --full             4 processes too
  --processes=LIST   how many processes, for example 2,3 (default 2; with --full 2,4)
  --nodes=N          divide the processes among N loopback addresses (Linux), with the algorithm that a job would choose
  --sizes=LIST       megabytes of float32, some of ${SIZES.join(',')} (default: all)
  --transports=LIST  some of ${TRANSPORTS.join(',')} (default: all)
  --wire=TYPE        ${WIRES.join(' or ')}: how our ranks' values travel over ipc and tcp (default fp32)
  --security=LIST    some of ${SECURITY_MODES.join(',')}: a column for each (default plain; with --nodes encrypted too)
  --pairs=N          turns of each side, for each size (default 5)
  --peer-python=PATH Python that can import torch; without it only our figures
  --json             one JSON object as the last line
  --help             this text`;

/**
 * Returns null if --help was given.
 * @throws BenchUsageError
 */
export function parseOptions(args: readonly string[]): AllReduceBenchOptions | null {
  const flags = readFlags(args, {
    texts: ['processes', 'nodes', 'sizes', 'transports', 'wire', 'security', 'pairs', 'peer-python'],
    switches: ['full', 'json'],
    usage: USAGE,
  });
  if (flags === null) return null;
  const list = (name: string): readonly string[] | undefined => flags.text(name)?.split(',');
  const nodes = flags.count('nodes', 1);
  const sizes = list('sizes')?.map(Number) ?? (nodes > 1 ? [64] : SIZES);
  if (!sizes.every((size) => SIZES.includes(size))) {
    flags.problems.push(`--sizes must be some of ${SIZES.join(',')}, got ${flags.text('sizes')}`);
  }
  const names: readonly string[] = list('transports') ?? TRANSPORTS;
  const transports = TRANSPORTS.filter((transport) => names.includes(transport));
  if (transports.length !== names.length) {
    flags.problems.push(`--transports must be some of ${TRANSPORTS.join(',')}, got ${flags.text('transports')}`);
  }
  const wire = WIRES.find((name) => name === (flags.text('wire') ?? 'fp32'));
  if (wire === undefined) flags.problems.push(`--wire must be ${WIRES.join(' or ')}, got ${flags.text('wire')}`);
  const options: AllReduceBenchOptions = {
    worlds: worldsOf(flags, nodes),
    nodes,
    sizes,
    transports,
    wire: wire ?? 'fp32',
    security: securityModes(flags, nodes > 1 ? ['plain', 'encrypted'] : ['plain']),
    pairs: flags.count('pairs', 5),
    peerPython: flags.text('peer-python') ?? null,
    json: flags.isSet('json'),
  };
  flags.mustBeRight();
  return options;
}

function worldsOf(flags: Flags, nodes: number): readonly number[] {
  if (nodes > 1) {
    const worlds = flags.counts('processes', [nodes, 4 * nodes, 8 * nodes], 2);
    if (worlds.some((processes) => processes % nodes !== 0)) {
      flags.problems.push(`--processes must be multiples of --nodes=${nodes}, got ${worlds.join(',')}`);
    }
    if (flags.isSet('transports')) flags.problems.push('--transports is for one node; leave it or --nodes out');
    return worlds;
  }
  return flags.counts('processes', flags.isSet('full') ? [2, 4] : [2], 2);
}

/** Parses `--security`, and adds any problem to `flags.problems`. */
export function securityModes(flags: Flags, fallback: readonly SecurityMode[] = ['plain']): readonly SecurityMode[] {
  const names: readonly string[] = flags.text('security')?.split(',') ?? fallback;
  const modes = SECURITY_MODES.filter((mode) => names.includes(mode));
  if (modes.length !== names.length) {
    flags.problems.push(`--security must be some of ${SECURITY_MODES.join(',')}, got ${flags.text('security')}`);
  }
  return modes;
}
