import { fileURLToPath } from 'node:url';
import { startLineProcess } from './line-process.ts';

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
}

/**
 * Starts a program once for each rank. It prints `{ endpoints }`, receives the task with its rank, and prints one
 * object when it is ready.
 *
 * @param program - The program's URL, such as `new URL('./rank.js', import.meta.url)`.
 * @param addresses - The address on which each rank listens.
 */
export async function startRanks(program: URL, addresses: readonly string[], task: object): Promise<RankProcesses> {
  const ranks = addresses.map((address, rank) =>
    startLineProcess(`our rank ${rank}`, process.execPath, [fileURLToPath(program), address], {
      UV_THREADPOOL_SIZE: '16',
    }),
  );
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
    async [Symbol.asyncDispose]() {
      await Promise.all(ranks.map((rank) => rank[Symbol.asyncDispose]()));
    },
  };
}
