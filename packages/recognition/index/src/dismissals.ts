// A user can dismiss a suspect that is no mistake. The dismissal names labels only by the ids of some of their items, so
// it follows their renames and merges, and keeps no trace of a removed one.
import type { IndexItem, Suspect } from './contract.ts';
import type { Store } from './store.ts';

interface Dismissal {
  readonly kind: Suspect['kind'];
  /** The suspected item, or for `same-thing` some items of its label. */
  readonly ids: readonly number[];
  /** Some items of the other label. */
  readonly otherIds: readonly number[];
}

/** Tells whether the user has said that an item, or for `same-thing` its label, is distinct from another label. */
export type IsDismissed = (kind: Suspect['kind'], item: Pick<IndexItem, 'id' | 'label'>, otherLabel: string) => boolean;

/** The commonest label of this many items stands for theirs, so a few of them may be moved or removed. */
const IDS_PER_LABEL = 16;

export async function dismiss(store: Store, kind: Suspect['kind'], item: IndexItem, other: IndexItem): Promise<void> {
  const idsOf = async (label: string): Promise<number[]> =>
    (await store.list({ label, limit: IDS_PER_LABEL })).map(({ id }) => id);
  const ids = kind === 'same-thing' ? await idsOf(item.label) : [item.id];
  const dismissal: Dismissal = { kind, ids, otherIds: await idsOf(other.label) };
  await store.addDismissal(`${JSON.stringify(dismissal)}\n`);
}

export async function readDismissals(store: Store): Promise<IsDismissed> {
  const lines = (await store.readDismissals()).split('\n').filter((line) => line !== '');
  const dismissals = lines.map((line) => JSON.parse(line) as Dismissal);
  const items = await store.list({ ids: dismissals.flatMap(({ ids, otherIds }) => [...ids, ...otherIds]) });
  const labelById = new Map(items.map(({ id, label }) => [id, label]));
  function commonestLabel(ids: readonly number[]): string {
    const labels = ids.flatMap((id) => labelById.get(id) ?? []);
    const countOf = (label: string): number => labels.filter((other) => other === label).length;
    return labels.toSorted((a, b) => countOf(b) - countOf(a))[0] ?? '';
  }
  const keyOf = (...[kind, { id, label }, otherLabel]: Parameters<IsDismissed>): string =>
    JSON.stringify(kind === 'same-thing' ? [label, otherLabel].sort() : [kind, id, label, otherLabel]);
  const keys = new Set(
    dismissals.map(({ kind, ids, otherIds }) =>
      keyOf(kind, { id: ids[0] as number, label: commonestLabel(ids) }, commonestLabel(otherIds)),
    ),
  );
  return (...suspect) => keys.has(keyOf(...suspect));
}
