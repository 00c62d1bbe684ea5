// Each run of `circlet group` numbers its groups from 1, so a table's `group-1` need not be the index's. This file
// matches the groups of a table with an index's labels by the images that they share.
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { groupLabel, groupNumber, nextGroupNumber } from '@circlet/common/group-label';
import type { IndexItem } from '@circlet/index';
import { groupBy, isUncorrectedGroup, itemFinder, type SourceImage } from './file-changes.ts';

export const GROUPS_PAGE = 'groups.html';

/** Tells whether a table comes from `circlet group`, which writes its page into the same folder. */
export function isGroupsTable(source: string): boolean {
  return [source, dirname(source)].some((folder) => existsSync(join(folder, GROUPS_PAGE)));
}

/** Returns the label in the index for each unnamed group of each table. */
export function matchGroups(
  items: readonly IndexItem[],
  tables: readonly (readonly SourceImage[])[],
): Map<string, string>[] {
  const itemsOf = itemFinder(items);
  const usedLabels = new Set(items.flatMap(({ label, formerLabels = [] }) => [label, ...formerLabels]));
  let nextNumber = nextGroupNumber([...usedLabels, ...tables.flat().map(({ label }) => label)]);
  return tables.map((rows) => {
    const grouped = rows.filter(({ label }) => groupNumber(label) !== null);
    const shared = grouped.flatMap((row) => itemsOf(row).map((item) => ({ group: row.label, item })));
    const labelOf = new Map<string, string>();
    // An uncorrected group of the index matches only one of the table, so that the table can split it.
    const uncorrected = shared.filter(({ item }) => isUncorrectedGroup(item));
    const matched = new Set<string>();
    for (const { group, item } of commonestFirst(uncorrected)) {
      if (labelOf.has(group) || matched.has(item.label)) continue;
      labelOf.set(group, item.label);
      matched.add(item.label);
    }
    // If the user has named or merged all enrolled images of a group, its new images join most of them.
    const withUncorrected = new Set(uncorrected.map(({ group }) => group));
    for (const { group, item } of commonestFirst(shared)) {
      if (!labelOf.has(group) && !withUncorrected.has(group)) labelOf.set(group, item.label);
    }
    // Any other group is new, and keeps its number if that is free.
    for (const { label: group } of grouped) {
      if (labelOf.has(group)) continue;
      labelOf.set(group, usedLabels.has(group) ? groupLabel(nextNumber++) : group);
      usedLabels.add(group);
    }
    return labelOf;
  });
}

/** An image that is both in a table's group and an item of the index. */
interface SharedImage {
  readonly group: string;
  readonly item: IndexItem;
}

/** Sorts the images by how many have the same group and the same label. */
function commonestFirst(shared: readonly SharedImage[]): SharedImage[] {
  const byPair = groupBy(shared, ({ group, item }) => `${group} ${item.label}`);
  return [...byPair.values()].sort((a, b) => b.length - a.length).flat();
}
