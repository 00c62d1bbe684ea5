// Adds items to a store, and says which of them disagree with what it holds.
// A row is an embedded input that is not stored yet. An unnamed group is a cluster with a label such as `group-3`.
import { isDeepStrictEqual } from 'node:util';
import { groupNumber } from '@circlet/common/group-label';
import type { EnrolledItem, EnrolmentWarning, Identification, IndexModel, Match, NewItem } from './contract.ts';
import { isSamePart } from './embed-photos.ts';
import { IndexError, IndexInputError } from './errors.ts';
import { type CheckedRow, newRow } from './new-row.ts';
import { runProbes } from './probes.ts';
import type { RowChange, Store } from './store.ts';

export type Enrol = (items: readonly NewItem[], options: { readonly skipsKnown: boolean }) => Promise<EnrolledItem[]>;

const IMAGES_PER_BATCH = 32;
/** Each check is a search, which costs far more than storing a vector. So `addAll` checks no larger import of vectors. */
const MAX_CHECKED_VECTORS = 64;
/** An item that the index has already is among this many nearest ones. */
const NEIGHBOURS = 8;
/** Two embeddings of one image are this similar, whatever the batch and the hardware. */
const SAME_IMAGE = 0.999;

/** The index's `identify` and its calibrated threshold, which tell whether an item matches another label. */
interface Identifier {
  identify(vector: Float32Array): Promise<Identification>;
  threshold(): Promise<number>;
}

export function enroller(store: Store, model: IndexModel, identifier: Identifier): Enrol {
  async function checkAgainstIndex(row: CheckedRow, [nearest]: readonly Match[]): Promise<EnrolmentWarning[]> {
    if (nearest === undefined || nearest.label === row.label) return [];
    const { label, similarity } = await identifier.identify(row.vector);
    return label === null || label === row.label ? [] : [otherLabelWarning(row.label, label, similarity as number)];
  }

  /** Returns, by their ids, the warnings of just added items that match another label of the same call. */
  async function conflictsAmong(
    rows: readonly CheckedRow[],
    ids: readonly number[],
  ): Promise<Map<number, EnrolmentWarning>> {
    const labels = new Set(rows.map(({ label }) => label));
    const warnings = new Map<number, EnrolmentWarning>();
    if (labels.size < 2) return warnings;
    const items = rows.map((row, at) => ({ ...row, id: ids[at] as number }));
    const probes = await runProbes(store, model, items, (await store.state()).count);
    let threshold: number | undefined;
    for (const { item, own, rivals, conflict } of probes) {
      // Each item has queried the index. A copy under another label (`conflict`) always counts. Another label (a rival)
      // must beat the score of the item's `own` label and reach the threshold.
      const other = conflict ?? rivals.find(({ similarity }) => similarity > (own ?? -1));
      if (other === undefined || !labels.has(other.label)) continue;
      if (other === conflict || other.similarity >= (threshold ??= await identifier.threshold())) {
        warnings.set(item.id, otherLabelWarning(item.label, other.label, other.similarity));
      }
    }
    return warnings;
  }

  /** Stores the rows and returns their warnings. With `skipsKnown`, a row that is an item already gets that item's id. */
  async function checkAndAdd(rows: readonly CheckedRow[], skipsKnown: boolean): Promise<EnrolledItem[]> {
    const neighbours: Match[][] = [];
    // A search blocks the event loop, so other work gets a turn after each.
    for (const { vector } of rows) neighbours.push(...(await store.nearest(model, [{ vector }], NEIGHBOURS)));
    const neighbourLabels = new Set(neighbours.flat().map(({ label }) => label));
    const possiblyNewLabels = rows.map(({ label }) => label).filter((label) => !neighbourLabels.has(label));
    const known = possiblyNewLabels.length === 0 ? [] : (await store.labels()).map(({ label }) => label);
    const spellingWarnings = otherSpellings(possiblyNewLabels, known);

    const added: CheckedRow[] = [];
    const relabelled = new Map<number, RowChange & { readonly label: string }>();
    const positionByKey = new Map<string, number>();
    // A row that is yet to be stored has its position in `added` in place of an id.
    const results: (Omit<EnrolledItem, 'id'> & ({ id: number } | { position: number }))[] = [];
    // Each row either repeats an item, or names an item of an unnamed group, or is added.
    for (const [at, row] of rows.entries()) {
      const { label, box, digest, metadata, vector, image } = row;
      const matches = neighbours[at] as Match[];
      const warnings = [...row.warnings];
      const sameImages = skipsKnown ? matches.filter((match) => isSameImage(match, row)) : [];
      const existing = sameImages.find((item) => makesRedundant(item, row));
      if (existing !== undefined) {
        if (existing.label !== label) warnings.push(keptLabelWarning(existing.label));
        results.push({ id: existing.id, isNew: false, box, warnings });
        continue;
      }
      // An item of an unnamed group takes the row's label, unless an earlier row of this call gave it another.
      const isTaken = (id: number): boolean => relabelled.has(id) && relabelled.get(id)?.label !== label;
      const grouped = sameImages.find((item) => groupNumber(item.label) !== null && !isTaken(item.id));
      if (grouped !== undefined) {
        const { id } = grouped;
        relabelled.set(id, { id, label, metadata: { ...grouped.metadata, ...metadata }, image });
        warnings.push(...(spellingWarnings.get(label) ?? []));
        results.push({ id, isNew: false, isRelabelled: true, box, warnings });
        continue;
      }
      // Equal rows of one call share a key, and only the first of them is stored.
      const key = skipsKnown ? JSON.stringify([label, digest ?? vector.join(), box, metadata]) : String(at);
      const isNew = !positionByKey.has(key);
      if (isNew) {
        positionByKey.set(key, added.length);
        added.push(row);
        warnings.push(...(spellingWarnings.get(label) ?? []), ...(await checkAgainstIndex(row, matches)));
      }
      results.push({ position: positionByKey.get(key) as number, isNew, box, warnings });
    }
    const ids = await store.add(model, added);
    // `update` with a label clears an item's former labels, so an item that the user has corrected goes through `relabel`.
    const corrected = new Set(
      neighbours.flat().flatMap(({ id, formerLabels }) => (formerLabels === undefined ? [] : id)),
    );
    for (const { label, ...change } of relabelled.values()) {
      const isCorrected = corrected.has(change.id);
      await store.update([isCorrected ? change : { ...change, label }]);
      if (isCorrected) await store.relabel([change.id], label, /* mustBeNew */ false);
    }
    const conflicts = await conflictsAmong(added, ids).catch((error: unknown) => {
      if (!(error instanceof IndexError)) throw error;
      // The items are stored, so the call must not fail.
      process.emitWarning(
        `The items are enrolled, but were not compared with each other: ${error.message}`,
        'CircletWarning',
      );
      return undefined;
    });
    return results.map(({ isNew, isRelabelled, box, warnings, ...place }) => {
      const id = 'id' in place ? place.id : (ids[place.position] as number);
      const conflict = isNew && !warnings.some(({ kind }) => kind === 'other-label') ? conflicts?.get(id) : undefined;
      return {
        id,
        isNew,
        ...(isRelabelled && { isRelabelled }),
        box,
        warnings: conflict === undefined ? warnings : [...warnings, conflict],
      };
    });
  }

  let lastInLine: Promise<unknown> = Promise.resolve();
  return async (items, { skipsKnown }) => {
    if (!Array.isArray(items as unknown)) {
      throw new IndexInputError("Expected an array of items, as in: addAll([{ image: 'a.jpg', label: 'blue-mug' }])");
    }
    const rows: CheckedRow[] = [];
    for (let first = 0; first < items.length; first += IMAGES_PER_BATCH) {
      const batch = items.slice(first, first + IMAGES_PER_BATCH);
      rows.push(...(await Promise.all(batch.map((item, at) => newRow(item, first + at, model)))));
    }
    if (!skipsKnown && rows.length > MAX_CHECKED_VECTORS && rows.every(({ digest }) => digest === null)) {
      return (await store.add(model, rows)).map((id) => ({ id, isNew: true, warnings: [] }));
    }
    // This waits for another process's lock, so that the calls in line below do not each wait for it in turn.
    await store.state();
    // Calls take turns, so that each is checked against the one before, such as a request that was sent twice.
    const result = lastInLine.then(() => checkAndAdd(rows, skipsKnown));
    lastInLine = result.catch(() => undefined);
    return await result;
  };
}

function otherLabelWarning(own: string, label: string, similarity: number): EnrolmentWarning {
  const message = `It is enrolled as '${own}', but matches '${label}' with a similarity of ${similarity.toFixed(2)}. If they are one, move the item or merge the labels.`;
  return { kind: 'other-label', message, label };
}

function keptLabelWarning(label: string): EnrolmentWarning {
  const message = `It is enrolled already, and keeps its corrected label '${label}'. To change that, move the item.`;
  return { kind: 'other-label', message, label };
}

/** Tells whether an item and a row are the same image, face, box or bare vector. */
function isSameImage(item: Match, row: CheckedRow): boolean {
  if (item.digest !== row.digest) return false;
  if (item.landmarks !== undefined && row.landmarks !== undefined) return isSamePart(item, row);
  return item.similarity >= (row.digest === null ? 1 - 1e-6 : SAME_IMAGE);
}

/** Tells whether a row adds nothing to the item of the same image, or would undo a correction of its label. */
function makesRedundant(item: Match, row: CheckedRow): boolean {
  if (item.label === row.label) return isDeepStrictEqual(item.metadata, row.metadata);
  const wouldLoseName = groupNumber(row.label) !== null && groupNumber(item.label) === null;
  return wouldLoseName || item.formerLabels?.includes(row.label) === true;
}

/** Returns a warning for each new label that is spelt like a known one, or like an earlier new one. */
function otherSpellings(labels: readonly string[], known: readonly string[]): Map<string, EnrolmentWarning[]> {
  const byKey = new Map(known.flatMap((label) => spellingKeys(label).map((key) => [key, label])));
  const warnings = new Map<string, EnrolmentWarning[]>();
  const knownLabels = new Set(known);
  for (const label of new Set(labels.filter((label) => !knownLabels.has(label)))) {
    const keys = spellingKeys(label);
    const other = keys.map((key) => byKey.get(key)).find((found) => found !== undefined);
    const message = `The new label '${label}' looks like another spelling of '${other}'. If they are one, merge the labels.`;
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
