// Grouping takes minutes, in which a user may rename, merge, split or remove labels. This file applies those corrections
// to the labels that grouping has chosen for images and faces (parts), before they are stored.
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

/**
 * @param items - The items from which the labels were chosen.
 * @param changesAtRead - The store's counter `changes` just before those items were read.
 */
export function liveLabels(
  store: Store,
  items: readonly SampledItem[],
  changesAtRead: number,
  chosen: ReadonlyMap<Part, string>,
): LiveLabels {
  const stored = new Map<Part, { id: number; label: string }>(items.map((item) => [item, item]));
  const pending = new Map(chosen);
  let expectedChanges = changesAtRead;

  /** A split takes the next group number, which a group that is not stored yet may have too. */
  async function renumberNewGroups(): Promise<void> {
    const taken = new Set(await store.groupLabels());
    const storedLabels = new Set(Array.from(stored.values(), ({ label }) => label));
    const firstFree = nextGroupNumber([...taken, ...pending.values()]);
    const clashes = [...new Set(pending.values())].filter(
      (label) => groupNumber(label) !== null && taken.has(label) && !storedLabels.has(label),
    );
    for (const [part, label] of pending) {
      if (clashes.includes(label)) pending.set(part, groupLabel(firstFree + clashes.indexOf(label)));
    }
  }

  /** A pending part goes where the nearest items of its label have gone. It stays alone if all were removed. */
  async function followItems(): Promise<void> {
    const labelById = new Map((await store.list({})).map(({ id, label }) => [id, label]));
    const itemsByOldLabel = new Map<string, (Part & { label: string })[]>();
    for (const { id, label } of stored.values()) if (labelById.get(id) !== label) itemsByOldLabel.set(label, []);
    for (const [part, { id, label: oldLabel }] of stored) {
      const label = labelById.get(id);
      if (label === undefined) stored.delete(part);
      else {
        stored.set(part, { id, label });
        itemsByOldLabel.get(oldLabel)?.push({ vector: part.vector, label });
      }
    }
    for (const [part, oldLabel] of pending) {
      const remaining = itemsByOldLabel.get(oldLabel);
      if (remaining === undefined) continue;
      if (remaining.length === 0) pending.delete(part);
      else pending.set(part, nearestLabel(part.vector, remaining));
    }
  }

  return {
    get: (part) => stored.get(part)?.label ?? pending.get(part),
    async refresh() {
      const { changes } = await store.state();
      if (changes === expectedChanges) return;
      expectedChanges = changes;
      await renumberNewGroups();
      await followItems();
    },
    markStored(parts, ids) {
      expectedChanges += ids.length;
      for (const [at, part] of parts.entries()) {
        stored.set(part, { id: ids[at] as number, label: pending.get(part) as string });
        pending.delete(part);
      }
    },
  };
}
