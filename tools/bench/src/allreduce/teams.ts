import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { CollectivePlan } from '@circlet/collective';
import { type LineProcess, startLineProcess } from '../line-process.ts';
import { median } from '../report.ts';
import type { ReduceTask, Wiring } from './task.ts';

/** The processes of Circlet or of Gloo. They sleep between their turns. */
export interface Team<Request> extends AsyncDisposable {
  /** Returns the median over the rounds of the slowest rank's seconds. It rejects if a sum was wrong. */
  turn(request: Request): Promise<number>;
}

/** Describes the hosts of the ranks: their network interface, and the command that starts a program on one. */
export interface Places {
  readonly interfaceName: string;
  command(rank: number, command: string, args: readonly string[]): readonly [string, ...string[]];
}

/** Runs all ranks on this host. The interface is named, because Gloo would otherwise take that of the host name. */
const THIS_HOST: Places = {
  interfaceName: process.platform === 'darwin' ? 'lo0' : 'lo',
  command: (_rank, command, args) => [command, ...args],
};

/** Starts Circlet's ranks. Each process is a member of one group for each transport. */
export async function startOurs<Name extends string>(
  size: number,
  wiringsOf: (rank: number) => Readonly<Record<Name, Wiring>>,
  places: Places = THIS_HOST,
): Promise<
  Team<ReduceTask & { readonly transport: Name }> & {
    readonly plans: Readonly<Record<Name, CollectivePlan>>;
  }
> {
  const program = fileURLToPath(new URL('../../dist/allreduce/rank.js', import.meta.url));
  const ranks = Array.from({ length: size }, (_, rank) => {
    const [command, ...args] = places.command(rank, process.execPath, [program, JSON.stringify(wiringsOf(rank))]);
    return startLineProcess(`our rank ${rank}`, command, args);
  });
  const bound = (await answersOf(ranks)).map(({ addresses }) => addresses as Record<Name, string[]>);
  const transports = Object.keys(wiringsOf(0)) as Name[];
  const addresses = Object.fromEntries(
    transports.map((transport) => [transport, bound.map((rankAddresses) => rankAddresses[transport])]),
  );
  ranks.forEach((process, rank) => process.send(JSON.stringify({ rank, addresses })));
  const [first] = await answersOf(ranks);
  return {
    ...teamOf(ranks),
    plans: first?.['plans'] as Record<Name, CollectivePlan>,
  };
}

/** Starts PyTorch's ranks, which run peers/gloo_allreduce.py. */
export async function startGloo(
  python: string,
  size: number,
  places: Places = THIS_HOST,
): Promise<Team<ReduceTask> & { readonly version: string }> {
  const script = fileURLToPath(new URL('../../peers/gloo_allreduce.py', import.meta.url));
  const directory = await mkdtemp(join(tmpdir(), 'circlet-bench-'));
  const store = `--store=${join(directory, 'store')}`;
  const ranks = Array.from({ length: size }, (_, rank) => {
    const [command, ...args] = places.command(rank, python, [script, `--rank=${rank}`, `--size=${size}`, store]);
    return startLineProcess(`Gloo's rank ${rank}`, command, args, { GLOO_SOCKET_IFNAME: places.interfaceName });
  });
  const [first] = await answersOf(ranks);
  const team = teamOf<ReduceTask>(ranks);
  return {
    version: String(first?.['version']),
    turn: team.turn,
    async [Symbol.asyncDispose]() {
      await team[Symbol.asyncDispose]();
      await rm(directory, { recursive: true, force: true });
    },
  };
}

function teamOf<Request>(ranks: readonly LineProcess[]): Team<Request> {
  return {
    async turn(request) {
      ranks.forEach((rank) => rank.send(JSON.stringify(request)));
      const [first = [], ...others] = (await answersOf(ranks)).map(({ seconds }) => seconds as readonly number[]);
      return median(
        first.map((firstSeconds, round) => Math.max(firstSeconds, ...others.map((seconds) => seconds[round] ?? 0))),
      );
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(ranks.map((rank) => rank[Symbol.asyncDispose]()));
    },
  };
}

function answersOf(ranks: readonly LineProcess[]): Promise<Record<string, unknown>[]> {
  return Promise.all(ranks.map((rank) => rank.next()));
}
