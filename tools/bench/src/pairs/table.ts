import { startRanks } from '../rank-processes.ts';
import { mostMegabytes, assertSameLoss, type RankAccount } from '../rank-steps.ts';
import { type BesidePeer, besidePeer, columns, geometricMean, median, row } from '../report.ts';
import { WARM_UP_STEPS } from '../step/training-step.ts';
import type { PairsOptions } from './options.ts';

/** The task of all ranks of one variant. */
export interface PairsTask {
  readonly batch: number;
  readonly dimension: number;
  readonly shardAnchors: boolean;
  readonly threads: number;
}

export interface PairsRankStep extends RankAccount {
  /** The part of `seconds` that an all-gather of the embeddings takes. */
  readonly gatherSeconds: number;
}

/**
 * Compares sharded anchors, where each rank computes its own rows of the loss, with computing all pairs on every rank.
 * It has the time of the slowest rank and the memory of the largest.
 */
export interface PairsRow extends BesidePeer {
  /** The label gives the batch size and the number of workers. */
  readonly name: string;
  readonly gatherSeconds: number;
  readonly megabytes: number | null;
  readonly peerMegabytes: number | null;
}

/** The results that `--json` prints. */
export interface PairsReport {
  readonly ratios: Readonly<Record<string, number>>;
  readonly geomean: number | null;
  readonly rows: readonly PairsRow[];
}

type Steps = readonly (readonly PairsRankStep[])[];

/** The two variants' losses may differ by this fraction, because they sum in a different order. */
const ROUNDING = 1e-4;

/** Times all configurations and prints them as they come. */
export async function timePairs(options: PairsOptions): Promise<PairsReport> {
  const rows: PairsRow[] = [];
  console.log('batch×workers       own, s    all, s     ratio gather, s   own, MB   all, MB');
  for (const batch of options.batches) {
    for (const workers of options.workers) {
      const timed = await timeBothWays(batch, workers, options);
      const times = row(timed.name, [timed.seconds, timed.peerSeconds, timed.ratio, timed.gatherSeconds]);
      console.log(times + columns([timed.megabytes, timed.peerMegabytes], 0));
      rows.push(timed);
    }
  }
  const ratios = Object.fromEntries(rows.map(({ name, ratio }) => [name, ratio ?? NaN]));
  return { ratios, geomean: geometricMean(Object.values(ratios)), rows };
}

/** Summarizes one configuration, and throws if the variants or their ranks disagree on the loss. */
export function pairsRow(name: string, own: Steps, all: Steps): PairsRow {
  [...own, ...all].forEach(assertSameLoss);
  own.forEach(([first], step) => {
    const [loss = NaN, expected = NaN] = [first?.loss, all[step]?.[0]?.loss];
    if (Math.abs(loss - expected) <= ROUNDING * expected) return;
    throw new Error(
      `${name}: expected the loss of all pairs, ${expected}, got ${loss}: the figures would mean nothing`,
    );
  });
  const secondsOf = (steps: Steps): number[] =>
    steps.map((ranks) => Math.max(...ranks.map(({ seconds, gatherSeconds }) => seconds - gatherSeconds)));
  return {
    name,
    ...besidePeer(secondsOf(own), secondsOf(all)),
    gatherSeconds: median(own.map((ranks) => Math.max(...ranks.map(({ gatherSeconds }) => gatherSeconds)))),
    megabytes: mostMegabytes(own),
    peerMegabytes: mostMegabytes(all),
  };
}

async function timeBothWays(batch: number, workers: number, { dimension, turns }: PairsOptions): Promise<PairsRow> {
  const program = new URL('./rank.js', import.meta.url);
  const task = (shardAnchors: boolean): PairsTask => ({ batch, dimension, shardAnchors, threads: 1 });
  await using sharded = await startRanks(program, workers, task(true));
  await using whole = await startRanks(program, workers, task(false));
  const own: PairsRankStep[][] = [];
  const all: PairsRankStep[][] = [];
  while (own.length < WARM_UP_STEPS + turns) {
    own.push((await sharded.ask('step')) as unknown as PairsRankStep[]);
    all.push((await whole.ask('step')) as unknown as PairsRankStep[]);
  }
  await sharded.mustHaveEqualReplicas();
  return pairsRow(`${batch}×${workers}`, own.slice(WARM_UP_STEPS), all.slice(WARM_UP_STEPS));
}
