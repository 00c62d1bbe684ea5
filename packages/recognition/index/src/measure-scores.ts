// Measures the scores from which an index's threshold and error rates follow.
import type { Probe, Scores } from './choose-threshold.ts';
import type { IndexItem } from './contract.ts';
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
  const { probes, misfiled, doubles } = screen(all);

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
  const copied = all.find(({ conflict }) => conflict !== undefined);
  return {
    count,
    changes,
    labelProbes: probes.map(byLabels),
    itemProbes: probes.map(byItems),
    tails: fitTails(probes),
    suspects: [...misfiled, ...doubles].map(({ probe, rival }) => [probe.item.id, rival.nearest.id]),
    numUnverified: doubles.filter(({ isVerified }) => !isVerified).length,
    closest: closest === undefined ? null : [closest.probe.item.id, closest.rival.nearest.id],
    conflict: copied?.conflict === undefined ? null : [copied.item.id, copied.conflict.id],
    probed: sample.map(({ label, digest }) => ({ label, digest })),
  };
}
