import { createInterface } from 'node:readline';
import { bindLanes, connectGroup, type Group } from '@circlet/collective';
import { type Engine, locateRuntime, startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import type { RankPlace } from './rank-processes.ts';
import type { RankAccount } from './rank-steps.ts';

/** The work that one rank of a benchmark performs on request. */
export interface RankWork<Account extends RankAccount> extends AsyncDisposable {
  /** Runs one step and returns its report, to which the caller adds time and memory. */
  run(): Promise<Omit<Account, 'seconds' | 'peakBytes'>>;
  /** Returns a hash of the replicated weights. */
  weightsHash(): Promise<string>;
}

interface Told extends RankPlace {
  /** This rank's intra-op threads. */
  readonly threads: number;
}

/**
 * Runs one rank of a benchmark, as the counterpart of `startRanks`. It prints its endpoints, reads its task, and
 * reports that it is ready. It then answers each line `step` with a step's report and `hash` with its weights' hash,
 * until stdin closes. Its optional argument is its host's address.
 */
export async function serveRank<Task extends Told, Account extends RankAccount>(
  job: string,
  prepare: (engine: Engine, group: Group, task: Task) => RankWork<Account>,
): Promise<void> {
  const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
  const reply = (answer: object): void => void process.stdout.write(`${JSON.stringify(answer)}\n`);
  const [host] = process.argv.slice(2);
  const lanes = await bindLanes(host === undefined ? {} : { host });
  reply({ endpoints: lanes.endpoints });
  const task = JSON.parse(String((await lines.next()).value)) as Task;
  const { rank, endpoints, threads } = task;
  await using group = await connectGroup(lanes, { job, generation: 1, rank, endpoints });
  const { directory } = locateRuntime();
  await using engine = tensorflowEngine(startRuntime({ directory, intraOpThreads: threads, interOpThreads: 2 }));
  await using work = prepare(engine, group, task);
  reply({ version: engine.description });
  for (let line = await lines.next(); line.done !== true; line = await lines.next()) {
    if (line.value === 'hash') {
      reply({ hash: await work.weightsHash() });
      continue;
    }
    await group.barrier({ name: 'turn' });
    const beginMs = performance.now();
    const result = await work.run();
    reply({ ...result, seconds: (performance.now() - beginMs) / 1000, peakBytes: peakBytes() });
  }
}

/** Returns the peak resident memory of this process. */
export function peakBytes(): number {
  return process.resourceUsage().maxRSS * 1024;
}
