import { fileURLToPath } from 'node:url';
import { startLineProcess } from './line-process.ts';
import type { LinkedHosts } from './links/linked-hosts.ts';

/** A rank's position in its process group, which it receives with its task once all ranks have bound their sockets. */
export interface RankPlace {
  readonly rank: number;
  /** The endpoints of every rank. */
  readonly endpoints: readonly (readonly string[])[];
}

/** Circlet's ranks in a benchmark, one process each. They are idle between their turns. */
export interface RankProcesses extends AsyncDisposable {
  /** Each rank's message when it became ready. */
  readonly ready: readonly Record<string, unknown>[];
  /** Sends a line to all ranks and returns their answers in rank order. */
  ask(line: string): Promise<Record<string, unknown>[]>;
  /** Throws if the replicated weights differ between two ranks. */
  mustHaveEqualReplicas(): Promise<void>;
}

/**
 * Starts a program once for each rank. It prints `{ endpoints }`, receives the task with its rank, and prints one
 * object when it is ready.
 *
 * @param program - The program's URL, such as `new URL('./rank.js', import.meta.url)`.
 * @param hosts - A simulated host for each rank, or null to run all on this host.
 * @param environments - Further variables for each rank's process.
 */
export async function startRanks(
  program: URL,
  size: number,
  task: object,
  hosts: Pick<LinkedHosts, 'addresses' | 'on'> | null = null,
  environments: readonly Readonly<Record<string, string>>[] = [],
): Promise<RankProcesses> {
  const ranks = Array.from({ length: size }, (_, rank) => {
    const own = [process.execPath, fileURLToPath(program)] as const;
    const [command, ...args] = hosts === null ? own : hosts.on(rank, own[0], [own[1], hosts.addresses[rank] as string]);
    return startLineProcess(`our rank ${rank}`, command, args, { UV_THREADPOOL_SIZE: '16', ...environments[rank] });
  });
  const answers = () => Promise.all(ranks.map((rank) => rank.next()));
  const endpoints = (await answers()).map((answer) => answer['endpoints'] as string[]);
  ranks.forEach((process, rank) => process.send(JSON.stringify({ ...task, rank, endpoints } satisfies RankPlace)));
  const ask = (line: string): Promise<Record<string, unknown>[]> => {
    ranks.forEach((rank) => rank.send(line));
    return answers();
  };
  return {
    ready: await answers(),
    ask,
    async mustHaveEqualReplicas() {
      const hashes = new Set((await ask('hash')).map(({ hash }) => hash));
      if (hashes.size !== 1) {
        throw new Error('the ranks differ where they should be equal: the figures would mean nothing');
      }
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(ranks.map((rank) => rank[Symbol.asyncDispose]()));
    },
  };
}
