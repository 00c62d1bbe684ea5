// `circlet group` clusters photos and writes a CSV table with the labels `group-1`, `group-2` and so on. Each run
// counts from 1, so a table's groups are matched with an index's labels by the images that they share. For example, if
// the index holds photos of the table's `group-1` as `anna`, the group's other photos are enrolled as `anna` too.
//
// An item is uncorrected while it has its first `group-N` label, which no user has changed.
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { groupLabel, groupNumber, nextGroupNumber } from '@circlet/common/group-label';
import type { IndexItem } from '@circlet/index';
import { isUncorrectedGroup, itemFinder, type SourceImage } from './file-changes.ts';

export const GROUPS_PAGE = 'groups.html';

/** Tells whether a table comes from `circlet group`, which writes its page into the same folder. */
export function isGroupsTable(source: string): boolean {
  return [source, dirname(source)].some((folder) => existsSync(join(folder, GROUPS_PAGE)));
}

/** Returns the label in the index for each `group-N` of each table. */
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
    const labelOf = matchByMajority(shared);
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

/** Maps a table's groups to the labels that most of their shared images have in the index. */
function matchByMajority(shared: readonly SharedImage[]): Map<string, string> {
  const labelOf = new Map<string, string>();
  // Uncorrected labels are matched one to one, so that a table can split a group of the index in two.
  const uncorrected = shared.filter(({ item }) => isUncorrectedGroup(item));
  const takenLabels = new Set<string>();
  for (const { group, item } of commonestFirst(uncorrected)) {
    if (labelOf.has(group) || takenLabels.has(item.label)) continue;
    labelOf.set(group, item.label);
    takenLabels.add(item.label);
  }
  // A group whose shared images were all corrected takes their commonest label, even if another group has it too.
  const groupsWithUncorrected = new Set(uncorrected.map(({ group }) => group));
  for (const { group, item } of commonestFirst(shared)) {
    if (!labelOf.has(group) && !groupsWithUncorrected.has(group)) labelOf.set(group, item.label);
  }
  return labelOf;
}

/** Sorts the images by how many have the same group and the same label. */
function commonestFirst(shared: readonly SharedImage[]): SharedImage[] {
  const byPair = Map.groupBy(shared, ({ group, item }) => `${group} ${item.label}`);
  return [...byPair.values()].sort((a, b) => b.length - a.length).flat();
}
