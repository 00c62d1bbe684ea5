// Finds labelling mistakes in an index, which would otherwise raise its calibrated threshold:
// - A copy is one image under two labels.
// - A misfiled photo has the wrong label, such as a kiwi under `milk`.
// - A double is one thing under two labels, such as `kiwi` and `kiwis`. Look-alikes (`lime`, `lemon`) are no mistake.
//
// A probe is an item that is searched among the others. A kiwi might score 0.9 for its `own` label, and 0.6 for `lime`,
// the best of the other labels (`rivals`). If kiwis were not enrolled it would be a stranger with a best score of 0.6,
// so the best rivals show what strangers score. A distance is 1 minus a score.
import { median } from '@circlet/common';
import { groupNumber } from '@circlet/common/group-label';
import { MIN_LABELS } from './choose-threshold.ts';
import type { Suspect } from './contract.ts';
import type { IsDismissed } from './dismissals.ts';
import { type ProbeResult, runProbes } from './probes.ts';
import type { Store, StoredModel } from './store.ts';
import { distanceOf, fitTail, pairsByChance, type RivalScore, rivalScores } from './stranger-tail.ts';

type Probes = readonly ProbeResult[];
type Rival = ProbeResult['rivals'][number];

interface ProbeWithRival {
  readonly probe: ProbeResult;
  readonly rival: Rival;
}

/** The closest photos of a double. It is verified if the two labels have enough other photos to confirm it. */
type Double = ProbeWithRival & { readonly isVerified: boolean };

export interface Screening {
  /** The probes without the misfiled ones, and without the rivals that a mistake explains. */
  readonly probes: Probes;
  readonly misfiled: readonly ProbeWithRival[];
  /** The median of the probes' best scores under another label. */
  readonly typicalStranger: number;
  readonly doubles: readonly Double[];
}

/** Returns the likely mistakes among up to `numProbes` items, which are spread evenly over the labels. */
export async function findSuspects(
  store: Store,
  model: StoredModel,
  numProbes: number,
  signal?: AbortSignal,
): Promise<Suspect[]> {
  const sample = await store.sample(numProbes);
  const numItems = Math.max(sample.length, (await store.state()).count);
  const all = await runProbes(store, model, sample, numItems, signal);
  const { probes, misfiled, typicalStranger, doubles } = screen(all);
  const sameThings = [...doubles, ...findInseparablePairs(probes, typicalStranger)];
  return [
    // Two copies find each other, so only the later one is reported.
    ...all.flatMap(({ item, conflict: other }): Suspect[] =>
      other !== undefined && item.id > other.id ? [{ kind: 'copy', item, other }] : [],
    ),
    ...misfiled.map(({ probe, rival }): Suspect => ({ kind: 'misfiled', item: probe.item, other: rival.nearest })),
    ...sameThings.map(({ probe, rival }): Suspect => ({ kind: 'same-thing', item: probe.item, other: rival.nearest })),
  ];
}

/** Finds the misfiled photos and then the doubles, and removes their scores from the probes. */
export function screen(all: Probes, isDismissed: IsDismissed = () => false): Screening {
  const matches = closestFirst(all);
  const typicalStranger = matches[Math.floor(matches.length / 2)]?.rival.similarity ?? -1;
  const topFifthStranger = matches[Math.floor(matches.length / 5)]?.rival.similarity ?? -1;
  const misfiled = matches.filter((match) => isMisfiled(match, typicalStranger, topFifthStranger));
  const misfiledProbes = new Set(misfiled.map(({ probe }) => probe));
  const wellFiled = all.filter((probe) => !misfiledProbes.has(probe));
  const numLabels = new Set(all.map(({ item }) => item.label)).size;
  const found = findDoubles(withoutPairs(wellFiled, misfiled), numLabels, typicalStranger);
  // Two labels that a user has declared to be two things are look-alikes, as strangers may be.
  const doubles = found.filter(({ probe, rival }) => !isDismissed('same-thing', probe.item, rival.label));
  return { probes: withoutPairs(wellFiled, [...misfiled, ...doubles]), misfiled, typicalStranger, doubles };
}

const MISFILED_RATIO = 0.6;
const CLEARLY_MISFILED_RATIO = 0.5;

/** A misfiled photo is much nearer to a rival than to its own label, where it scores no better than strangers do. */
function isMisfiled({ probe, rival }: ProbeWithRival, typicalStranger: number, topFifthStranger: number): boolean {
  if (probe.own === null) return false;
  const ratio = distanceOf(rival.similarity) / distanceOf(probe.own);
  if (ratio < MISFILED_RATIO && probe.own < typicalStranger) return true;
  return ratio < CLEARLY_MISFILED_RATIO && probe.own < topFifthStranger;
}

/** The model tells two labels apart if their photos are this many times as far from the other as from their own. */
const DISTINCT_RATIO = 1.5;
/** Clustering has put the closest photos together, so the pieces of one thing look more distinct than two names for it. */
const UNNAMED_DISTINCT_RATIO = 2.2;
/** Below this ratio, the model cannot separate them at all. */
const INSEPARABLE_RATIO = 1.1;
/** Any further close pairs are look-alikes. Doubles that their other photos do not confirm are taken to be rare. */
const MAX_DOUBLES_PER_LABEL = { verified: 0.3, unverified: 0.03 };

/**
 * Finds the pairs of labels whose scores are outliers, as a generalised ESD test does. Among 0.97, 0.96, 0.7, 0.69, …,
 * the second outlier masks the first. So the closest pairs are removed one by one, and each is tested against the
 * rest. Here 0.96 is the last outlier, which makes it and all pairs before it doubles. Two labels that the model tells
 * apart are never that last outlier, but they do not hide the doubles after them either.
 */
function findDoubles(probes: Probes, numLabels: number, typicalStranger: number): Double[] {
  const maxOf = (perLabel: number): number => Math.max(2, Math.floor(perLabel * numLabels));
  const probesOf = probesByLabel(probes);
  const candidates: Double[] = [];
  let [numDoubles, numUnverified] = [0, 0];
  let rest = rivalScores(probes);
  while (numLabels > MIN_LABELS && candidates.length < maxOf(MAX_DOUBLES_PER_LABEL.verified)) {
    const [closest] = rest;
    if (closest === undefined) break;
    const labels = labelsOf(closest);
    const separation = separationOf(probesOf, closest, typicalStranger);
    const isVerified =
      separation !== null && separation <= (hasUnnamed(closest) ? UNNAMED_DISTINCT_RATIO : DISTINCT_RATIO);
    if (!isVerified && ++numUnverified > maxOf(MAX_DOUBLES_PER_LABEL.unverified)) break;
    const candidate = { probe: closest.probe, rival: closest.rival, isVerified };
    candidates.push(candidate);
    rest = rest.filter(({ probe, rival }) => !(labels.includes(rival.label) && labels.includes(probe.item.label)));
    if (separation !== null && !isVerified) continue;
    const isClear = separation !== null && separation <= DISTINCT_RATIO && numUnverified === 0;
    const limit = isClear ? MAX_EXPECTED_PAIRS.lenient : MAX_EXPECTED_PAIRS.strict;
    if (isOutlier(closest.rival, rest, numLabels, limit)) numDoubles = candidates.length;
  }
  return candidates.slice(0, numDoubles);
}

function labelsOf({ probe, rival }: ProbeWithRival): [string, string] {
  return [probe.item.label, rival.label];
}

function hasUnnamed(pair: ProbeWithRival): boolean {
  return labelsOf(pair).some((label) => groupNumber(label) !== null);
}

function probesByLabel(probes: Probes): Map<string, ProbeResult[]> {
  const byLabel = new Map(probes.map(({ item }) => [item.label, [] as ProbeResult[]]));
  for (const probe of probes) byLabel.get(probe.item.label)?.push(probe);
  return byLabel;
}

/**
 * Measures how well the model separates two labels, or returns null if they have too few photos to tell. If limes are
 * at a distance of 0.4 from the label `kiwi` and kiwis at 0.1, the ratio to `kiwi` is 4. The result is the geometric
 * mean of the ratios to both labels, so it is about 1 for a double. Own scores below a stranger's are ignored.
 */
function separationOf(
  probesOf: ReadonlyMap<string, Probes>,
  pair: ProbeWithRival,
  typicalStranger: number,
): number | null {
  const photosOf = (label: string): Probes => probesOf.get(label) ?? [];
  // A label with more photos gives higher scores, so a ratio compares two distances to the same label.
  function ratioTo(label: string, otherLabel: string): number | null {
    const ownScores = photosOf(label).flatMap(({ own }) => (own !== null && own >= typicalStranger ? own : []));
    if (ownScores.length === 0) return null;
    const asRival = photosOf(otherLabel).map(({ rivals }) => rivals.find((one) => one.label === label));
    const otherScores = asRival.map((found) => found?.similarity ?? -1);
    return distanceOf(typicalScore(otherScores)) / distanceOf(typicalScore(ownScores));
  }
  const ratios = [ratioTo(pair.probe.item.label, pair.rival.label), ratioTo(pair.rival.label, pair.probe.item.label)];
  const [first, second] = ratios.filter((ratio) => ratio !== null);
  if (first === undefined) return null;
  // One ratio cannot prove that the labels differ: a label's only photo may be an unusual view of the same thing.
  if (second === undefined) return first > DISTINCT_RATIO ? null : first;
  return Math.sqrt(first * second);
}

function typicalScore(values: readonly number[]): number {
  return values.length === 0 ? -Infinity : median(values, 'upper');
}

/** A score is an outlier if fewer pairs of labels than this are expected to reach it by chance. */
const MAX_EXPECTED_PAIRS = { lenient: 0.6, strict: 0.1 };

/** Tests a pair's score against a power law that is fitted to the highest scores of the other pairs. */
function isOutlier(rival: Rival, rest: readonly RivalScore[], numLabels: number, limit: number): boolean {
  const tail = fitTail(rest, numLabels, 'wide');
  const expected = pairsByChance(tail, numLabels, rival.similarity);
  const expectedForRunnerUp = pairsByChance(tail, numLabels, rest[0]?.rival.similarity);
  // If the runner-up is unlikely too, both may be look-alikes. The limit is then relative: with 0.1, this pair must be
  // ten times as rare as the runner-up.
  if (expectedForRunnerUp < MAX_EXPECTED_PAIRS.strict) return expected < limit * expectedForRunnerUp;
  return expected < limit;
}

/** Returns the pairs of labels that the model cannot separate. They are suspects even if they are no outliers. */
function findInseparablePairs(probes: Probes, typicalStranger: number): ProbeWithRival[] {
  const probesOf = probesByLabel(probes);
  const seen = new Set<string>();
  return closestFirst(probes).filter((match) => {
    const pair = pairKey(match.probe, match.rival);
    if (seen.has(pair)) return false;
    seen.add(pair);
    return (
      (separationOf(probesOf, match, typicalStranger) ?? Infinity) <
      (hasUnnamed(match) ? UNNAMED_DISTINCT_RATIO : INSEPARABLE_RATIO)
    );
  });
}

/** Returns each probe with its best rival, in descending order of their scores. */
export function closestFirst(probes: Probes): ProbeWithRival[] {
  return probes
    .flatMap((probe) => (probe.rivals[0] === undefined ? [] : { probe, rival: probe.rivals[0] }))
    .sort((a, b) => b.rival.similarity - a.rival.similarity);
}

function pairKey({ item }: ProbeResult, rival: Rival): string {
  return JSON.stringify([item.label, rival.label].sort());
}

/** Returns the probes as if the two labels of each match were no rivals. */
function withoutPairs(probes: Probes, matches: readonly ProbeWithRival[]): ProbeResult[] {
  const pairs = new Set(matches.map(({ probe, rival }) => pairKey(probe, rival)));
  const labels = new Set(matches.flatMap(({ probe, rival }) => [probe.item.label, rival.label]));
  return probes.map((probe) =>
    labels.has(probe.item.label)
      ? { ...probe, rivals: probe.rivals.filter((rival) => !pairs.has(pairKey(probe, rival))) }
      : probe,
  );
}
