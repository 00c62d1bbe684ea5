// Tells the mistakes in an index from its real look-alikes. One misfiled photo, or one thing under two labels, looks like a
// stranger with a very high score, and would raise the threshold for everyone. Real look-alikes must raise it.
//
// A probe is an item that is used as a query. It has a score for its `own` label, and for other labels, its `rivals`.
// Its best rival's score is what a stranger, whose label is not enrolled, would get. A distance is 1 minus a score.
import { median } from '@circlet/common';
import { MIN_LABELS } from './choose-threshold.ts';
import type { Suspect } from './contract.ts';
import { type ProbeResult, runProbes } from './probes.ts';
import type { Store, StoredModel } from './store.ts';
import { distanceOf, fitWideTail, pairsByChance } from './stranger-tail.ts';

/** A photo is misfiled if its distance to another label is less than this fraction of that to its own. */
const MISFILED_RATIO = 0.6;
/** Its own score must also be below the strangers' median, or, under this stricter ratio, their 80th percentile. */
const CLEAR_RATIO = 0.5;
/** The model tells two labels apart if their photos are typically this many times as far from the other as from their own. */
const DISTINCT_RATIO = 1.5;
/** Two labels whose photos are not even this much farther from the other are listed, whatever the other labels score. */
const ALIKE_RATIO = 1.1;
/**
 * A pair of labels is set aside if fewer pairs than this reach its score by chance. More is asked where they have too few photos
 * to show whether the model tells them apart.
 */
const [MAX_CHANCE, MAX_UNVERIFIED_CHANCE] = [0.6, 0.1];
/** Mistakes are rare, so more close pairs than two, or than this fraction of the labels, are look-alikes. */
const MAX_PAIRS_PER_LABEL = 0.03;

type Rival = ProbeResult['rivals'][number];

interface ProbeWithRival {
  readonly probe: ProbeResult;
  readonly rival: Rival;
}

export interface Screening {
  /** The probes without the misfiled ones, and without the rivals that a mistake explains. */
  readonly probes: readonly ProbeResult[];
  readonly misfiled: readonly ProbeWithRival[];
  /** The median of the probes' best scores under another label. */
  readonly typicalStranger: number;
  /** The closest photos of each pair of labels that seem to be one thing. `isVerified` means other photos agree. */
  readonly doubles: readonly (ProbeWithRival & { readonly isVerified: boolean })[];
}

/** Sets aside what mistakes of enrolment explain. */
export function screen(all: readonly ProbeResult[]): Screening {
  const findings = closestFirst(all);
  const typicalStranger = findings[Math.floor(findings.length / 2)]?.rival.similarity ?? -1;
  const strangerPercentile80 = findings[Math.floor(findings.length / 5)]?.rival.similarity ?? -1;
  // A look-alike's photo may be nearer to the other label too, but it still fits its own better than a stranger would.
  const misfiled = findings.filter(({ probe: { own }, rival }) => {
    if (own === null) return false;
    const ratio = distanceOf(rival.similarity) / distanceOf(own);
    return (own < typicalStranger && ratio < MISFILED_RATIO) || (own < strangerPercentile80 && ratio < CLEAR_RATIO);
  });
  const wrong = new Set(misfiled.map(({ probe }) => probe));
  let probes = withoutPairs(
    all.filter((probe) => !wrong.has(probe)),
    misfiled,
  );

  // One outlier can mask another, so the closest pairs of labels are removed one by one, as in a generalised ESD test.
  // If a pair is too close for a power law (tail) fitted to the rest's highest scores, it and all closer pairs are
  // doubles. A `chance` is the expected number of pairs that reach a score under that fit.
  const numLabels = new Set(all.map(({ item }) => item.label)).size;
  const candidates: Screening['doubles'][number][] = [];
  let [rest, numDoubles] = [probes, 0];
  while (numLabels > MIN_LABELS && candidates.length < Math.max(2, Math.floor(MAX_PAIRS_PER_LABEL * numLabels))) {
    const [closest] = closestFirst(rest);
    if (closest === undefined) break;
    const ratio = pairRatio(rest, closest, typicalStranger);
    if (ratio !== null && ratio > DISTINCT_RATIO) break;
    candidates.push({ ...closest, isVerified: ratio !== null });
    rest = withoutPairs(rest, [closest]);
    const tail = fitWideTail(rest);
    const chance = pairsByChance(tail, numLabels, closest.rival.similarity);
    const nextChance = pairsByChance(tail, numLabels, closestFirst(rest)[0]?.rival.similarity);
    const limit = ratio === null ? MAX_UNVERIFIED_CHANCE : MAX_CHANCE;
    // Where the next pair is unlikely too, both may be look-alikes, so this one must also stand out from that.
    const maxChance = nextChance < MAX_UNVERIFIED_CHANCE ? limit * nextChance : limit;
    if (chance < maxChance) [probes, numDoubles] = [rest, candidates.length];
  }
  return { probes, misfiled, typicalStranger, doubles: candidates.slice(0, numDoubles) };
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
  const byLabel = new Map(probes.map(({ item }) => [item.label, [] as ProbeResult[]]));
  for (const probe of probes) byLabel.get(probe.item.label)?.push(probe);
  const seen = new Set<string>();
  const alike = closestFirst(probes).filter((finding) => {
    const labels = [finding.probe.item.label, finding.rival.label];
    const pair = pairKey(finding.probe, finding.rival);
    if (seen.has(pair)) return false;
    seen.add(pair);
    const ofPair = labels.flatMap((label) => byLabel.get(label) ?? []);
    return (pairRatio(ofPair, finding, typicalStranger) ?? Infinity) < ALIKE_RATIO;
  });
  const describe = (kind: Suspect['kind'], { probe, rival }: ProbeWithRival): Suspect => ({
    kind,
    item: probe.item,
    other: rival.nearest,
  });
  return [
    // Two copies find each other, so only the later one is reported.
    ...all.flatMap(({ item, conflict: other }): Suspect[] =>
      other !== undefined && item.id > other.id ? [{ kind: 'copy', item, other }] : [],
    ),
    ...misfiled.map((finding) => describe('misfiled', finding)),
    ...[...doubles, ...alike].map((finding) => describe('same-thing', finding)),
  ];
}

/** Returns each probe with its best rival, in descending order of their scores. */
export function closestFirst(probes: readonly ProbeResult[]): ProbeWithRival[] {
  return probes
    .flatMap((probe) => (probe.rivals[0] === undefined ? [] : { probe, rival: probe.rivals[0] }))
    .sort((a, b) => b.rival.similarity - a.rival.similarity);
}

/**
 * Returns how many times as far the photos of two labels typically are from the other label as from their own. A photo
 * that scores below `minOwn` with its own label shows nothing, and the result is null if too few are left to tell.
 */
function pairRatio(
  probes: readonly ProbeResult[],
  { probe: { item }, rival }: ProbeWithRival,
  minOwn: number,
): number | null {
  const sides = [item.label, rival.label].map((label, at, labels) => {
    const photos = probes.filter((probe) => probe.item.label === label);
    const toOther = photos.map(
      ({ rivals }) => rivals.find((other) => other.label === labels[1 - at])?.similarity ?? -1,
    );
    return {
      own: typicalScore(photos.flatMap(({ own }) => (own !== null && own >= minOwn ? own : []))),
      other: typicalScore(toOther),
    };
  });
  // A label with more photos gives higher scores, so its own photos and the other label's are both scored against it.
  const ratios = sides.flatMap(({ own }, at) =>
    own === -Infinity ? [] : distanceOf(sides[1 - at]?.other) / distanceOf(own),
  );
  const [first, second] = ratios;
  if (first === undefined) return null;
  // A label's only photo may be an unusual one of the other's thing, so it cannot show that the two differ.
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
function withoutPairs(probes: readonly ProbeResult[], findings: readonly ProbeWithRival[]): ProbeResult[] {
  const pairs = new Set(findings.map(({ probe, rival }) => pairKey(probe, rival)));
  const labels = new Set(findings.flatMap(({ probe, rival }) => [probe.item.label, rival.label]));
  return probes.map((probe) =>
    labels.has(probe.item.label)
      ? { ...probe, rivals: probe.rivals.filter((rival) => !pairs.has(pairKey(probe, rival))) }
      : probe,
  );
}
