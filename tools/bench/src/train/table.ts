import { type LinkedHosts, startLinkedHosts } from '../links/linked-hosts.ts';
import { mostMegabytes, assertSameLoss, slowest } from '../rank-steps.ts';
import {
  columns,
  describeFirstSteps,
  type FirstSteps,
  geometricMean,
  median,
  type Pair,
  row,
  summarise,
  type Summary,
} from '../report.ts';
import { assertAgreement, type Outcome } from '../step/agreement.ts';
import { isPairLevel, nameOf, type StepConfiguration } from '../step/configuration.ts';
import { WARM_UP_STEPS } from '../step/training-step.ts';
import type { TrainOptions } from './options.ts';
import { writeProfile } from './write-profile.ts';
import { type RankStep, startOurs, startPeers, type TrainTeam } from './teams.ts';

/** The result of one configuration beside PyTorch, with the time of the slowest rank. */
export interface TrainRow extends StepConfiguration, Summary {
  readonly imagesPerSecond: number;
  readonly peerImagesPerSecond: number | null;
  /**
   * The fraction of the all-reduce time that overlapped the backward pass, as the median of ranks and steps. It is null
   * for one worker.
   */
  readonly hiddenShare: number | null;
  readonly allReduceSeconds: number;
  /** The largest peak memory of any rank. */
  readonly peakMegabytes: number;
  readonly peerPeakMegabytes: number | null;
}

/** The results that `--json` prints. */
export interface TrainReport {
  /** PyTorch's time divided by Circlet's for each configuration. Above 1, Circlet is faster. */
  readonly ratios: Readonly<Record<string, number>>;
  readonly geomean: number | null;
  readonly rows: readonly (TrainRow & FirstSteps)[];
  readonly workers: number;
  readonly threads: number;
  readonly versions: { readonly node: string; readonly ours: string; readonly peer: string | null };
}

/** Times all configurations and prints them as they come. */
export async function timeTraining(options: TrainOptions): Promise<TrainReport> {
  const { workers, threads, linkMegabits } = options;
  await using hosts = linkMegabits === null ? null : await startLinkedHosts(workers);
  if (linkMegabits !== null) await hosts?.limit(linkMegabits);
  const where = linkMegabits === null ? 'of this host' : `on links of ${linkMegabits} Mb/s`;
  const rows: (TrainRow & FirstSteps)[] = [];
  let ours = '';
  let peer: string | null = null;
  console.log(`${workers} workers ${where}, ${threads} threads each; seconds per step of the slowest, in turn`);
  console.log('                   circlet      peer     ratio   reduced    hidden        MB   peer MB');
  for (const configuration of options.configurations) {
    const timed = await timeConfiguration(configuration, options, hosts);
    ({ ours, peer } = timed.versions);
    rows.push(timed.row);
    console.log(tableRow(timed.row));
  }
  for (const each of rows) console.log(`${nameOf(each)}: ${describeFirstSteps(each)}`);
  const ratios = Object.fromEntries(
    rows.flatMap((each) => (each.geomean === null ? [] : [[nameOf(each), each.geomean]])),
  );
  return {
    ratios,
    geomean: geometricMean(Object.values(ratios)),
    rows,
    workers,
    threads,
    versions: { node: process.version, ours, peer },
  };
}

/** Formats both sides' seconds and their ratio, the all-reduce's time and overlap, and the memory. */
export function tableRow(each: TrainRow): string {
  return (
    row(nameOf(each), [each.secondsPerStep, each.peerSecondsPerStep, each.geomean, each.allReduceSeconds]) +
    (each.hiddenShare === null ? '–' : `${(100 * each.hiddenShare).toFixed(1)} %`).padStart(10) +
    columns([each.peakMegabytes, each.peerPeakMegabytes], 0)
  );
}

/**
 * Summarizes one configuration.
 *
 * @param turns - The reports of Circlet's ranks for each step.
 * @param peerTurns - The same steps of the other side, or none.
 */
export function trainRow(
  configuration: StepConfiguration,
  turns: readonly (readonly RankStep[])[],
  peerTurns: readonly (readonly RankStep[])[],
): TrainRow {
  const summary = summarise(
    turns.map((ranks, index): Pair => ({ seconds: slowest(ranks) ?? NaN, peerSeconds: slowest(peerTurns[index]) })),
  );
  const images = configuration.batch * (turns[0] ?? []).length;
  const sums = turns.flat();
  return {
    ...configuration,
    ...summary,
    imagesPerSecond: images / summary.secondsPerStep,
    peerImagesPerSecond: summary.peerSecondsPerStep === null ? null : images / summary.peerSecondsPerStep,
    hiddenShare:
      (turns[0] ?? []).length === 1
        ? null
        : median(sums.map(({ hiddenSeconds, allReduceSeconds }) => hiddenSeconds / allReduceSeconds)),
    allReduceSeconds: median(sums.map(({ allReduceSeconds }) => allReduceSeconds)),
    peakMegabytes: mostMegabytes(turns) ?? NaN,
    peerPeakMegabytes: mostMegabytes(peerTurns),
  };
}

/** Starts the other side: PyTorch, or Circlet without the option under test. */
function startOthers(
  configuration: StepConfiguration,
  options: TrainOptions,
  hosts: LinkedHosts | null,
): Promise<TrainTeam | null> {
  const { keepActivations, ...without } = configuration;
  if (keepActivations === true) return startOurs(without, options, hosts);
  return options.peerPython === null
    ? Promise.resolve(null)
    : startPeers(options.peerPython, configuration, options, hosts);
}

/** Averages the ranks' losses, because each PyTorch rank has only the loss of its own images. */
function outcomeOf(ranks: readonly RankStep[]): Outcome {
  const loss = ranks.reduce((sum, rank) => sum + rank.loss, 0) / ranks.length;
  return { loss, gradientNorm: ranks[0]?.gradientNorm ?? NaN };
}

/** Times the training steps of Circlet and of PyTorch in turns, after checking that their first steps agree. */
async function timeConfiguration(configuration: StepConfiguration, options: TrainOptions, hosts: LinkedHosts | null) {
  await using ours = await startOurs(configuration, options, hosts);
  await using peers = await startOthers(configuration, options, hosts);
  // Compression starts after the warm-up, and its first step sets up its buffers.
  const warmUpSteps = WARM_UP_STEPS + (configuration.powerSGD === undefined ? 0 : 1);
  const [own, theirs] = [await ours.step(), await peers?.step()];
  // A pair-level loss is not compared, because PyTorch's ranks see only their own pairs.
  if (theirs !== undefined && !isPairLevel(configuration)) {
    assertAgreement(configuration, outcomeOf(own), outcomeOf(theirs));
  }
  for (let step = 1; step < warmUpSteps; step++) {
    await ours.step();
    await peers?.step();
  }
  const turns: (readonly RankStep[])[] = [];
  const peerTurns: (readonly RankStep[])[] = [];
  for (let pair = 0; pair < options.pairs; pair++) {
    const ranks = await ours.step();
    assertSameLoss(ranks);
    turns.push(ranks);
    if (peers !== null) peerTurns.push(await peers.step());
  }
  await ours.mustHaveEqualReplicas();
  if (options.profile !== null) writeProfile(options.profile, turns, configuration, options, ours.version);
  return {
    row: {
      ...trainRow(configuration, turns, peerTurns),
      firstStepSeconds: ours.startSeconds + (slowest(own) ?? NaN),
      peerFirstStepSeconds: peers === null ? null : peers.startSeconds + (slowest(theirs) ?? NaN),
    },
    versions: { ours: ours.version, peer: peers?.version ?? null },
  };
}
