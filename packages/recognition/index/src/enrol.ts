// Enrolling embeds each input into a row, and compares that with the nearest stored items. The row is then
// - skipped, if the store has its image already and the row adds nothing;
// - used to relabel the item of its image, if clustering left that in an unnamed group such as `group-3`;
// - or else added, with a warning if it matches another label.
// The first two cases need the option `skipsKnown`. Without it, every row is added.
import { groupNumber } from '@circlet/common/group-label';
import { isDeepEqual } from '@circlet/common/internal/realms';
import type { EnrolledItem, IndexModel, Match, NewItem } from './contract.ts';
import { isSamePart } from './embed-photos.ts';
import { IndexError, IndexInputError } from './errors.ts';
import { markEnrolled } from './known-photos.ts';
import { checkAgainstIndex, checkSpellings, conflictsAmong, type Index, keptLabelWarning } from './label-warnings.ts';
import { type CheckedRow, newRow } from './new-row.ts';
import { isSameFingerprint } from './regions.ts';
import type { RowChange, Store } from './store.ts';

export type Enrol = (items: readonly NewItem[], options: { readonly skipsKnown: boolean }) => Promise<EnrolledItem[]>;

const IMAGES_PER_BATCH = 32;
/** Each check is a search, which costs far more than storing a vector. So `addAll` checks no larger import of vectors. */
const MAX_CHECKED_VECTORS = 64;
/** An item that the index has already is among this many nearest ones. */
const NEIGHBOURS = 8;
/** Two embeddings of one image are this similar, whatever the batch and the hardware. */
const SAME_IMAGE = 0.999;

/** The changes that one call makes to the store. */
interface Plan {
  readonly added: CheckedRow[];
  readonly relabelled: Map<number, RowChange & { readonly label: string }>;
  /** Each row has a result. An added row has no id yet, so its result has its position in `added`. */
  readonly results: (Omit<EnrolledItem, 'id'> & ({ id: number } | { position: number }))[];
}

/** `identifier` predicts a vector's label from the stored items, which reveals a row that matches another label. */
export function enroller(store: Store, model: IndexModel, identifier: Index['identifier']): Enrol {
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
    // A digest is the hash of an image, so a bare vector has none.
    const isBulkImport = rows.length > MAX_CHECKED_VECTORS && rows.every(({ digest }) => digest === null);
    if (!skipsKnown && isBulkImport) {
      return (await store.add(model, rows)).map((id) => ({ id, isNew: true, warnings: [] }));
    }
    // This waits for another process's lock, so that the calls in line below do not each wait for it in turn.
    await store.state();
    // Calls are serialized, so that each is checked against the one before, such as a request that was sent twice.
    const result = lastInLine.then(() => checkAndAdd({ store, model, identifier }, rows, skipsKnown));
    lastInLine = result.catch(() => undefined);
    return await result;
  };
}

async function checkAndAdd(index: Index, rows: readonly CheckedRow[], skipsKnown: boolean): Promise<EnrolledItem[]> {
  const { store, model } = index;
  const neighbours: Match[][] = [];
  // A search blocks the event loop, so other work gets a turn after each.
  for (const { vector } of rows) neighbours.push(...(await store.nearest(model, [{ vector }], NEIGHBOURS)));
  const { added, relabelled, results } = await planChanges(index, rows, neighbours, skipsKnown);
  const ids = await store.add(model, added);
  await relabelItems(store, relabelled, neighbours.flat());
  await markEnrolled(store, added).catch((error: unknown) => {
    // The items are stored, and the next grouping repairs the records.
    if (!(error instanceof IndexError)) throw error;
  });
  // The new rows are now compared with each other, to warn of those that match under different labels.
  const conflictsById = await conflictsAmong(index, added, ids).catch((error: unknown) => {
    if (!(error instanceof IndexError)) throw error;
    // The items are stored, so the call must not fail.
    process.emitWarning(
      `The items are enrolled, but were not compared with each other: ${error.message}`,
      'CircletWarning',
    );
    return undefined;
  });
  return results.map(({ isNew, isRelabelled, box, warnings, ...idOrPosition }) => {
    const id = 'id' in idOrPosition ? idOrPosition.id : (ids[idOrPosition.position] as number);
    const result = { id, isNew, ...(isRelabelled && { isRelabelled }), box, warnings };
    const conflict = conflictsById?.get(id);
    const hasLabelWarning = warnings.some(({ kind }) => kind === 'other-label');
    return isNew && !hasLabelWarning && conflict !== undefined
      ? { ...result, warnings: [...warnings, conflict] }
      : result;
  });
}

/** Decides whether each row is skipped, relabels an item or is added. `neighbours` has each row's nearest items. */
async function planChanges(
  { store, identifier }: Index,
  rows: readonly CheckedRow[],
  neighbours: readonly Match[][],
  skipsKnown: boolean,
): Promise<Plan> {
  const spellingWarnings = await checkSpellings(store, rows, neighbours);
  const isOfPhoto = await photoTest(store, skipsKnown ? neighbours.flat() : []);
  const plan: Plan = { added: [], relabelled: new Map(), results: [] };
  const { added, relabelled, results } = plan;
  const positionByKey = new Map<string, number>();
  for (const [at, row] of rows.entries()) {
    const { label, box, digest, picture, metadata, vector, image } = row;
    const matches = neighbours[at] as Match[];
    const warnings = [...row.warnings];
    const sameImages = skipsKnown ? matches.filter((match) => isOfPhoto(match, row) && isSameImage(match, row)) : [];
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
    const key = skipsKnown
      ? JSON.stringify([label, picture?.pixelDigest ?? digest ?? vector.join(), box, metadata])
      : String(at);
    const isNew = !positionByKey.has(key);
    if (isNew) {
      positionByKey.set(key, added.length);
      added.push(row);
      warnings.push(...(spellingWarnings.get(label) ?? []), ...(await checkAgainstIndex(identifier, row, matches)));
    }
    results.push({ position: positionByKey.get(key) as number, isNew, box, warnings });
  }
  return plan;
}

/** An item keeps its history of corrections, which an `update` of its label would clear. */
async function relabelItems(store: Store, changes: Plan['relabelled'], items: readonly Match[]): Promise<void> {
  const idsWithHistory = new Set(items.filter((item) => item.formerLabels !== undefined).map(({ id }) => id));
  for (const { label, ...change } of changes.values()) {
    if (idsWithHistory.has(change.id)) {
      await store.update([change]);
      await store.relabel({ ids: [change.id] }, label, 'move');
    } else {
      await store.update([{ ...change, label }]);
    }
  }
}

/** Returns a test of whether one of these items comes from a row's photo, or is a bare vector as the row is. */
async function photoTest(store: Store, items: readonly Match[]): Promise<(item: Match, row: CheckedRow) => boolean> {
  const ids = items.map(({ id }) => id);
  const pictures = await store.pictures(ids);
  const fingerprints = await store.fingerprints(ids.filter((id) => !pictures.has(id)));
  return ({ id, digest }, row) => {
    if (digest === row.digest) return true;
    const picture = pictures.get(id);
    if (picture === undefined) return isSameFingerprint(fingerprints.get(id), row.fingerprint);
    return picture.pixelDigest === row.picture?.pixelDigest;
  };
}

/** Tells whether an item and a row of one photo are the same image, face, box or bare vector. */
function isSameImage(item: Match, row: CheckedRow): boolean {
  if (item.landmarks !== undefined && row.landmarks !== undefined) return isSamePart(item, row);
  return item.similarity >= (row.digest === null ? 1 - 1e-6 : SAME_IMAGE);
}

/** Tells whether a row adds nothing to the item of the same image, or would undo a correction of its label. */
function makesRedundant(item: Match, row: CheckedRow): boolean {
  if (item.label === row.label) return isDeepEqual(item.metadata, row.metadata);
  const wouldLoseName = groupNumber(row.label) !== null && groupNumber(item.label) === null;
  return wouldLoseName || item.formerLabels?.includes(row.label) === true;
}
