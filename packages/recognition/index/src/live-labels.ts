// Grouping chooses labels for parts (whole images or faces), and then stores them as items of the index. That takes
// minutes, in which a user may rename, merge, split or remove labels. This file applies such edits to the pending
// parts, which are not stored yet. If the user renames `group-3` to `Ada`, its pending parts become `Ada` too.
import { groupLabel, groupNumber, nextGroupNumber } from '@circlet/common/group-label';
import { nearestLabel } from './label-parts.ts';
import type { Part } from './photo-records.ts';
import type { SampledItem, Store } from './store.ts';

export interface LiveLabels {
  /** Returns the label of an item or of a part, as of the last `refresh`. */
  get(part: Part): string | undefined;
  /** Applies the corrections that were made since the last call. */
  refresh(): Promise<void>;
  /** Records that parts have been stored as the items with these ids. */
  markStored(parts: readonly Part[], ids: readonly number[]): void;
}

/** The item of each stored part, with its label as of the last `refresh`. */
type StoredParts = Map<Part, { id: number; label: string }>;
/** For each label that the user has edited, this lists its former items that still exist, with their current labels. */
type Edits = Map<string, (Part & { label: string })[]>;

/**
 * @param items - The items from which the labels were chosen.
 * @param changesAtRead - The store's count of added, removed and changed items, just before those items were read.
 */
export function liveLabels(
  store: Store,
  items: readonly SampledItem[],
  changesAtRead: number,
  pendingLabels: ReadonlyMap<Part, string>,
): LiveLabels {
  const stored: StoredParts = new Map(items.map((item) => [item, item])); // An item is a part with an id and a label.
  const pending = new Map(pendingLabels);
  let expectedChanges = changesAtRead;

  return {
    get: (part) => stored.get(part)?.label ?? pending.get(part),
    async refresh() {
      const { changes } = await store.state();
      if (changes === expectedChanges) return;
      expectedChanges = changes;
      renumberNewGroups(pending, stored, new Set(await store.groupLabels()));
      const labelById = new Map((await store.list({})).map(({ id, label }) => [id, label]));
      const edits = updateStored(stored, labelById);
      updatePending(pending, edits);
    },
    markStored(parts, ids) {
      // The store counts these additions too, and they must not look like a user's edits.
      expectedChanges += ids.length;
      for (const [at, part] of parts.entries()) {
        stored.set(part, { id: ids[at] as number, label: pending.get(part) as string });
        pending.delete(part);
      }
    },
  };
}

/** If a user's split has created `group-7` while a new `group-7` was pending, the pending one gets a free number. */
function renumberNewGroups(pending: Map<Part, string>, stored: StoredParts, taken: ReadonlySet<string>): void {
  const knownLabels = new Set(Array.from(stored.values(), ({ label }) => label));
  const isNewGroup = (label: string): boolean => groupNumber(label) !== null && !knownLabels.has(label);
  const clashes = [...new Set(pending.values())].filter((label) => isNewGroup(label) && taken.has(label));
  const firstFree = nextGroupNumber([...taken, ...pending.values()]);
  for (const [part, label] of pending) {
    if (clashes.includes(label)) pending.set(part, groupLabel(firstFree + clashes.indexOf(label)));
  }
}

/** Gives the stored parts their current labels, drops the removed ones, and returns what has changed. */
function updateStored(stored: StoredParts, labelById: ReadonlyMap<number, string>): Edits {
  const edits: Edits = new Map();
  // The edited labels are found first, so that the second loop also lists their items that have not changed.
  for (const { id, label } of stored.values()) if (labelById.get(id) !== label) edits.set(label, []);
  for (const [part, { id, label: oldLabel }] of stored) {
    const label = labelById.get(id);
    if (label === undefined) stored.delete(part);
    else {
      stored.set(part, { id, label });
      edits.get(oldLabel)?.push({ vector: part.vector, label });
    }
  }
  return edits;
}

/** A part with an edited label follows the nearest of that label's former items. If none is left, it gets no label. */
function updatePending(pending: Map<Part, string>, edits: Edits): void {
  for (const [part, oldLabel] of pending) {
    const formerItems = edits.get(oldLabel);
    if (formerItems === undefined) continue;
    if (formerItems.length === 0) pending.delete(part);
    else pending.set(part, nearestLabel(part.vector, formerItems));
  }
}
