// Finds labelling mistakes in an index, which would otherwise raise its calibrated threshold:
// - A misfiled photo has the wrong label, such as a kiwi under `milk`.
// - A double is one thing under two labels, such as `kiwi` and `kiwis`. Look-alikes (`lime`, `lemon`) are no mistake.
//
// A probe is an item that is used as a query. It has a score for its `own` label, and for other labels, its `rivals`.
// Its best rival's score is what a stranger, whose label is not enrolled, would get. A distance is 1 minus a score.
import { median } from '@circlet/common';
import { MIN_LABELS } from './choose-threshold.ts';
import type { Suspect } from './contract.ts';
import { type ProbeResult, runProbes } from './probes.ts';
import type { Store, StoredModel } from './store.ts';
import { distanceOf, fitWideTail, pairsByChance } from './stranger-tail.ts';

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
  const all = await runProbes(store, model, sample, Math.max(sample.length, (await store.state()).count), signal);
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
export function screen(all: Probes): Screening {
  const findings = closestFirst(all);
  const typicalStranger = findings[Math.floor(findings.length / 2)]?.rival.similarity ?? -1;
  const topFifthStranger = findings[Math.floor(findings.length / 5)]?.rival.similarity ?? -1;
  const misfiled = findings.filter((finding) => isMisfiled(finding, typicalStranger, topFifthStranger));
  const misfiledProbes = new Set(misfiled.map(({ probe }) => probe));
  const wellFiled = all.filter((probe) => !misfiledProbes.has(probe));
  const numLabels = new Set(all.map(({ item }) => item.label)).size;
  const { probes, doubles } = removeDoubles(withoutPairs(wellFiled, misfiled), numLabels, typicalStranger);
  return { probes, misfiled, typicalStranger, doubles };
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
/** Below this ratio, the model cannot separate them at all. */
const INSEPARABLE_RATIO = 1.1;
/** Mistakes are rare, so any further close pairs are look-alikes. */
const MAX_DOUBLES_PER_LABEL = 0.03;

/**
 * Finds the pairs of labels whose scores are outliers. One outlier can mask another, so the closest pairs are removed
 * one by one, as in a generalised ESD test. If the third is an outlier among the rest, the first three are doubles.
 */
function removeDoubles(
  probes: Probes,
  numLabels: number,
  typicalStranger: number,
): Pick<Screening, 'probes' | 'doubles'> {
  const maxDoubles = Math.max(2, Math.floor(MAX_DOUBLES_PER_LABEL * numLabels));
  const candidates: Double[] = [];
  let result = { probes, doubles: [] as Double[] };
  let rest = probes;
  while (numLabels > MIN_LABELS && candidates.length < maxDoubles) {
    const [closest] = closestFirst(rest);
    if (closest === undefined) break;
    const ratio = pairRatio(rest, closest, typicalStranger);
    if (ratio !== null && ratio > DISTINCT_RATIO) break;
    const candidate = { ...closest, isVerified: ratio !== null };
    candidates.push(candidate);
    rest = withoutPairs(rest, [closest]);
    if (isOutlier(candidate, rest, numLabels)) result = { probes: rest, doubles: [...candidates] };
  }
  return result;
}

/** A score is an outlier if fewer pairs of labels than this are expected to reach it by chance. */
const MAX_EXPECTED_PAIRS = { lenient: 0.6, strict: 0.1 };

/** Tests a pair's score against a power law that is fitted to the highest scores (the tail) of the other pairs. */
function isOutlier({ rival, isVerified }: Double, rest: Probes, numLabels: number): boolean {
  const tail = fitWideTail(rest);
  const expected = pairsByChance(tail, numLabels, rival.similarity);
  const expectedForRunnerUp = pairsByChance(tail, numLabels, closestFirst(rest)[0]?.rival.similarity);
  const limit = isVerified ? MAX_EXPECTED_PAIRS.lenient : MAX_EXPECTED_PAIRS.strict;
  // If the next closest pair is unlikely too, both may be look-alikes, so this pair must be rarer still.
  if (expectedForRunnerUp < MAX_EXPECTED_PAIRS.strict) return expected < limit * expectedForRunnerUp;
  return expected < limit;
}

/** Returns the pairs of labels that the model cannot separate. They are suspects even if they are no outliers. */
function findInseparablePairs(probes: Probes, typicalStranger: number): ProbeWithRival[] {
  const byLabel = new Map(probes.map(({ item }) => [item.label, [] as ProbeResult[]]));
  for (const probe of probes) byLabel.get(probe.item.label)?.push(probe);
  const seen = new Set<string>();
  return closestFirst(probes).filter((finding) => {
    const labels = [finding.probe.item.label, finding.rival.label];
    const pair = pairKey(finding.probe, finding.rival);
    if (seen.has(pair)) return false;
    seen.add(pair);
    const ofPair = labels.flatMap((label) => byLabel.get(label) ?? []);
    return (pairRatio(ofPair, finding, typicalStranger) ?? Infinity) < INSEPARABLE_RATIO;
  });
}

/** Returns each probe with its best rival, in descending order of their scores. */
export function closestFirst(probes: Probes): ProbeWithRival[] {
  return probes
    .flatMap((probe) => (probe.rivals[0] === undefined ? [] : { probe, rival: probe.rivals[0] }))
    .sort((a, b) => b.rival.similarity - a.rival.similarity);
}

/**
 * Returns how many times as far the photos of two labels typically are from the other label as from their own. A photo
 * that scores below `minOwn` with its own label is ignored, and the result is null if too few are left to tell.
 */
function pairRatio(probes: Probes, { probe: { item }, rival }: ProbeWithRival, minOwn: number): number | null {
  const photosOf = (label: string): ProbeResult[] => probes.filter((probe) => probe.item.label === label);
  // A label with more photos gives higher scores, so a ratio compares two distances to the same label.
  function ratioTo(label: string, otherLabel: string): number | null {
    const ownScores = photosOf(label).flatMap(({ own }) => (own !== null && own >= minOwn ? own : []));
    if (ownScores.length === 0) return null;
    const asRival = photosOf(otherLabel).map(({ rivals }) => rivals.find((one) => one.label === label));
    const otherScores = asRival.map((found) => found?.similarity ?? -1);
    return distanceOf(typicalScore(otherScores)) / distanceOf(typicalScore(ownScores));
  }
  const ratios = [ratioTo(item.label, rival.label), ratioTo(rival.label, item.label)];
  const [first, second] = ratios.filter((ratio) => ratio !== null);
  if (first === undefined) return null;
  // One ratio cannot prove that the labels differ: a label's only photo may be an unusual view of the same thing.
  if (second === undefined) return first > DISTINCT_RATIO ? null : first;
  return Math.sqrt(first * second);
}

function typicalScore(values: readonly number[]): number {
  return values.length === 0 ? -Infinity : median(values, 'upper');
}

function pairKey({ item }: ProbeResult, rival: Rival): string {
  return JSON.stringify([item.label, rival.label].sort());
}

/** Returns the probes as if the two labels of each finding were no rivals. */
function withoutPairs(probes: Probes, findings: readonly ProbeWithRival[]): ProbeResult[] {
  const pairs = new Set(findings.map(({ probe, rival }) => pairKey(probe, rival)));
  const labels = new Set(findings.flatMap(({ probe, rival }) => [probe.item.label, rival.label]));
  return probes.map((probe) =>
    labels.has(probe.item.label)
      ? { ...probe, rivals: probe.rivals.filter((rival) => !pairs.has(pairKey(probe, rival))) }
      : probe,
  );
}
