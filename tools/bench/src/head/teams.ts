import { fileURLToPath } from 'node:url';
import { startLineProcess } from '../line-process.ts';
import { type RankPlace, startRanks } from '../rank-processes.ts';
import type { RankAccount } from '../rank-steps.ts';
import type { HeadTask } from './head-step.ts';

/** The task that a rank receives once all ranks have bound their sockets. */
export interface HeadRankTask extends RankPlace, HeadTask {
  /** This rank's intra-op threads. */
  readonly threads: number;
}

/** One rank's report of a step. */
export interface HeadRankStep extends RankAccount {
  /** The peak resident memory before the head was created. */
  readonly bareBytes: number;
}

export interface HeadTeam extends AsyncDisposable {
  readonly version: string;
  /** Runs one step on all ranks and returns their reports. */
  step(): Promise<readonly HeadRankStep[]>;
}

export interface OurHeadTeam extends HeadTeam {
  /** Throws if the replicated weights differ between two ranks. */
  mustHaveEqualReplicas(): Promise<void>;
}

export async function startOurs(task: HeadTask, threads: number): Promise<OurHeadTeam> {
  const each = Math.max(1, Math.floor(threads / task.workers));
  const ranks = await startRanks(new URL('./rank.js', import.meta.url), task.workers, { ...task, threads: each });
  return {
    version: String(ranks.ready[0]?.['version']),
    step: async () => (await ranks.ask('step')) as unknown as HeadRankStep[],
    mustHaveEqualReplicas: () => ranks.mustHaveEqualReplicas(),
    [Symbol.asyncDispose]: () => ranks[Symbol.asyncDispose](),
  };
}

/**
 * Starts peers/torch_head.py, which trains a dense head in one process from the class weights in the file `weights`.
 */
export async function startPeer(
  python: string,
  { batch, dimension, classes }: HeadTask,
  { threads, weights }: { readonly threads: number; readonly weights: string },
): Promise<HeadTeam> {
  const script = fileURLToPath(new URL('../../peers/torch_head.py', import.meta.url));
  const flags = Object.entries({ batch, dimension, classes, threads, weights });
  const peer = startLineProcess(`the peer at ${classes} classes`, python, [
    script,
    ...flags.map(([name, value]) => `--${name}=${value}`),
  ]);
  const ready = await peer.next();
  return {
    version: String(ready['version']),
    async step() {
      peer.send('step');
      return [(await peer.next()) as unknown as HeadRankStep];
    },
    [Symbol.asyncDispose]: () => peer[Symbol.asyncDispose](),
  };
}
