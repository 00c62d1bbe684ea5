// Measures the scores from which an index's threshold and error rates follow.
import type { Probe, Scores } from './choose-threshold.ts';
import type { IndexItem } from './contract.ts';
import { readDismissals } from './dismissals.ts';
import { type ProbeResult, runProbes } from './probes.ts';
import type { Store, StoredModel } from './store.ts';
import { fitTails } from './stranger-tail.ts';
import { closestFirst, screen } from './suspects.ts';

/** Scores up to `numProbes` items against the whole index. */
export async function measureScores(
  store: Store,
  model: StoredModel,
  numProbes: number,
  signal?: AbortSignal,
): Promise<Omit<Scores, 'numTrained'> & { readonly probed: Pick<IndexItem, 'label' | 'digest'>[] }> {
  const { count: countBefore, changes } = await store.state();
  const sample = await store.sample(numProbes);
  // Items may have been added between the two calls, even to an empty index.
  const count = Math.max(countBefore, sample.length);
  const all = await runProbes(store, model, sample, count, signal);
  const isDismissed = await readDismissals(store);
  const { probes, misfiled: setAside, doubles } = screen(all, isDismissed);
  // One odd photo must not set the threshold for all labels, even if its own label is right.
  const misfiled = setAside.filter(({ probe, rival }) => !isDismissed('misfiled', probe.item, rival.label));

  const groups = new Map([...new Set(sample.map(({ label }) => label))].map((label, group) => [label, group]));
  // A probe is an item used as a query. Its genuine score is -1, a miss at any threshold, if another label wins.
  const byLabels = ({ item, own, rivals: [rival] }: ProbeResult): Probe => ({
    group: groups.get(item.label) as number,
    impostor: rival?.similarity ?? null,
    genuine: own !== null && own < (rival?.similarity ?? -1) ? -1 : own,
  });
  const byItems = ({ item, own, rivals, nearest }: ProbeResult): Probe => ({
    group: groups.get(item.label) as number,
    impostor: rivals.length === 0 ? null : Math.max(...rivals.map((rival) => rival.nearest.similarity)),
    genuine: own === null ? null : nearest?.label === item.label ? nearest.similarity : -1,
  });
  const [closest] = closestFirst(probes);
  const copied = all.find(
    ({ item, conflict: other }) =>
      other !== undefined && !isDismissed('copy', item, other.label) && !isDismissed('copy', other, item.label),
  );
  return {
    count,
    changes,
    labelProbes: probes.map(byLabels),
    itemProbes: probes.map(byItems),
    tails: fitTails(probes),
    suspects: [...misfiled, ...doubles].map(({ probe, rival }) => [probe.item.id, rival.nearest.id]),
    numMisfiled: misfiled.length,
    numUnverified: doubles.filter(({ isVerified }) => !isVerified).length,
    closest: closest === undefined ? null : [closest.probe.item.id, closest.rival.nearest.id],
    conflict: copied?.conflict === undefined ? null : [copied.item.id, copied.conflict.id],
    probed: sample.map(({ label, digest }) => ({ label, digest })),
  };
}
