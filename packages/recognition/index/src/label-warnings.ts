// These checks warn of a doubtful label when rows are enrolled in an index.
import type { EnrolmentWarning, Identification, IndexModel, Match } from './contract.ts';
import type { CheckedRow } from './new-row.ts';
import { runProbes } from './probes.ts';
import type { Store } from './store.ts';

export interface Index {
  readonly store: Store;
  readonly model: IndexModel;
  /** The index's `identify` and its calibrated threshold tell whether an item matches another label. */
  readonly identifier: { identify(vector: Float32Array): Promise<Identification>; threshold(): Promise<number> };
}

/** Warns if the index identifies a row as another label. The last argument has the row's nearest items. */
export async function checkAgainstIndex(
  identifier: Index['identifier'],
  row: CheckedRow,
  [nearest]: readonly Match[],
): Promise<EnrolmentWarning[]> {
  if (nearest === undefined || nearest.label === row.label) return [];
  const { label, similarity } = await identifier.identify(row.vector);
  return label === null || label === row.label ? [] : [otherLabelWarning(row.label, label, similarity as number)];
}

/** Returns, by their ids, the warnings of just added items that match another label of the same call. */
export async function conflictsAmong(
  { store, model, identifier }: Index,
  rows: readonly CheckedRow[],
  ids: readonly number[],
): Promise<Map<number, EnrolmentWarning>> {
  const labels = new Set(rows.map(({ label }) => label));
  const warnings = new Map<number, EnrolmentWarning>();
  if (labels.size < 2) return warnings;
  const items = rows.map((row, at) => ({ ...row, id: ids[at] as number }));
  const probes = await runProbes(store, model, items, (await store.state()).count);
  let threshold: number | undefined; // It is fetched on first use, because that may calibrate the index.
  // A probe queries the index with an item. A copy of its image under another label is always a conflict. Any other
  // label (a rival) must beat the score of the item's own label and reach the threshold.
  for (const { item, own: ownScore, rivals, conflict: copy } of probes) {
    const other = copy ?? rivals.find(({ similarity }) => similarity > (ownScore ?? -1));
    if (other === undefined || !labels.has(other.label)) continue;
    if (other === copy || other.similarity >= (threshold ??= await identifier.threshold())) {
      warnings.set(item.id, otherLabelWarning(item.label, other.label, other.similarity));
    }
  }
  return warnings;
}

function otherLabelWarning(own: string, label: string, similarity: number): EnrolmentWarning {
  const message = `It is enrolled as '${own}', but matches '${label}' with a similarity of ${similarity.toFixed(2)}. If they are one, move the item or merge the labels.`;
  return { kind: 'other-label', message, label };
}

export function keptLabelWarning(label: string): EnrolmentWarning {
  const message = `It is enrolled already, and keeps its corrected label '${label}'. To change that, move the item.`;
  return { kind: 'other-label', message, label };
}

/** Returns the spelling warnings by label. The labels of the rows' nearest items are known, and need no check. */
export async function checkSpellings(
  store: Store,
  rows: readonly CheckedRow[],
  neighbours: readonly Match[][],
): Promise<Map<string, EnrolmentWarning[]>> {
  const neighbourLabels = new Set(neighbours.flat().map(({ label }) => label));
  const possiblyNewLabels = rows.map(({ label }) => label).filter((label) => !neighbourLabels.has(label));
  const known = possiblyNewLabels.length === 0 ? [] : (await store.labels()).map(({ label }) => label);
  return otherSpellings(possiblyNewLabels, known);
}

/** Warns if a label that has just been given is spelt like another of the store's. */
export async function checkSpelling(store: Store, label: string): Promise<EnrolmentWarning[]> {
  const others = (await store.labels()).flatMap((known) => (known.label === label ? [] : known.label));
  return otherSpellings([label], others).get(label) ?? [];
}

/** Returns a warning for each new label that is spelt like a known one, or like an earlier new one. */
function otherSpellings(labels: readonly string[], known: readonly string[]): Map<string, EnrolmentWarning[]> {
  const byKey = new Map(known.flatMap((label) => spellingKeys(label).map((key) => [key, label])));
  const warnings = new Map<string, EnrolmentWarning[]>();
  const knownLabels = new Set(known);
  for (const label of new Set(labels.filter((label) => !knownLabels.has(label)))) {
    const keys = spellingKeys(label);
    const other = keys.map((key) => byKey.get(key)).find((found) => found !== undefined);
    const message = `The label '${label}' looks like another spelling of '${other}'. If they are one, merge the labels.`;
    if (other !== undefined) warnings.set(label, [{ kind: 'other-spelling', message, label: other }]);
    else for (const key of keys) byKey.set(key, label);
  }
  return warnings;
}

/** Spellings share a key if they differ only in case, accents, punctuation, spaces or the order of their words. */
function spellingKeys(label: string): string[] {
  const plain = label
    .normalize('NFKD')
    .replace(/[\u0300-\u036f\p{Cf}]/gu, '')
    .toLowerCase();
  const words = plain.split(/[\p{P}\p{Z}]+/u).filter((word) => word !== '');
  if (words.length === 0) return [];
  // Spaces between digits stay, and words with digits keep their order, because 1-12, 11-2 and 12-1 are three things.
  const joined = words.join(' ').replace(/(?<!\d) | (?!\d)/g, '');
  return words.length === 1 || /\d/.test(plain) ? [joined] : [joined, words.sort().join(' ')];
}
