// The index's labels, which all views share. A group is a cluster that nobody has named, such as `group-3`.
import { counted } from '@circlet/common/format';
import { groupNumber } from '@circlet/common/group-label';
import { fill } from './dom.ts';
import { call } from './server.ts';

export interface LabelCount {
  readonly label: string;
  readonly count: number;
}

const MAX_SUGGESTIONS = 20;
const { compare } = new Intl.Collator(undefined, { numeric: true });
/** A search ignores case, accents and what separates words. */
const searchKeyOf = (text: string): string =>
  text
    .normalize('NFKD')
    .replace(/[\p{M}\p{P}\p{Z}]/gu, '')
    .toLowerCase();

let labels: (LabelCount & { readonly searchKey: string })[] = [];

export const linkTo = (label: string): string => `#${new URLSearchParams({ label })}`;
export const isGroup = (label: string): boolean => groupNumber(label) !== null;
export const countOf = (name: string): number => labels.find(({ label }) => label === name)?.count ?? 0;

/** Fetches the labels again, and shows their numbers. */
export async function refreshLabels(): Promise<void> {
  const answer = await call<{ labels: LabelCount[] }>('GET', 'labels');
  labels = answer.labels
    .map((one) => ({ ...one, searchKey: searchKeyOf(one.label) }))
    .sort((a, b) => compare(a.label, b.label));
  fill(
    'status',
    counted(
      labels.reduce((sum, { count }) => sum + count, 0),
      'item',
    ),
  );
  fill('labels-count', namedLabels().length.toLocaleString('en'));
  fill('groups-count', unnamedGroups().length.toLocaleString('en'));
}

export function namedLabels(search = ''): LabelCount[] {
  const sought = searchKeyOf(search);
  return labels.filter(({ label, searchKey }) => searchKey.includes(sought) && !isGroup(label));
}

/** Returns the groups, the largest first. */
export function unnamedGroups(): LabelCount[] {
  return labels.filter(({ label }) => isGroup(label)).sort((a, b) => b.count - a.count);
}

/** Offers labels in the inputs. A browser is slow with thousands of options, so it gets only a few. */
export function suggest(offered: readonly { readonly label: string }[]): void {
  const names = new Set(offered.slice(0, MAX_SUGGESTIONS).map(({ label }) => label));
  fill('labels', ...[...names].map((name) => new Option(name)));
}
