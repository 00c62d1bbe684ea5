// The views that manage the index: its labels, one label's items, the unnamed groups and the suspects.
// An item is an enrolled picture, a group is an unnamed cluster such as `group-3`, and a suspect is a likely mistake.
import { counted } from '@circlet/common/format';
import { button, byId, type Child, labelForm, pagedList, tag } from './dom.ts';
import {
  countOf,
  isGroup,
  type LabelCount,
  linkTo,
  moveItems,
  namedLabels,
  removeItems,
  renameOrMerge,
  splitItems,
  unnamedGroups,
} from './labels.ts';
import { itemTile, picturesOf, thumbnail, tile } from './pictures.ts';
import { call, type Item, listItems } from './server.ts';

interface Suspect {
  readonly kind: 'misfiled' | 'same-thing' | 'copy';
  readonly item: Item;
  readonly other: Item;
}

const [TILES_PER_PAGE, ROWS_PER_PAGE, PICTURES_PER_GROUP, ITEMS_PER_REQUEST] = [84, 20, 6, 1000];

export const note = (...text: Child[]): HTMLElement => tag('p', { class: 'about' }, ...text);

/** The search field outlives its view, so that it keeps its text while the user looks at a label. */
const search = tag('input', { type: 'search', placeholder: 'Find a label', 'aria-label': 'Find a label' });

export function labelsView(): Child[] {
  if (namedLabels().length === 0) return [note('Nothing has a name yet. Enrol a photo, or name a group.')];
  const rowOf = ({ label, count }: LabelCount): HTMLLIElement =>
    tag('li', {}, tile(label, picturesOf(label, 1), counted(count, 'picture')));
  const matchingLabels = (): HTMLElement => {
    const labels = namedLabels(search.value);
    return labels.length === 0 ? note('No label matches.') : pagedList('tiles', labels, TILES_PER_PAGE, rowOf);
  };
  const results = tag('div', {}, matchingLabels());
  search.oninput = () => results.replaceChildren(matchingLabels());
  return [tag('div', { class: 'sources' }, search), results];
}

export function groupsView(): Child[] {
  const groups = unnamedGroups();
  if (groups.length === 0) {
    return [
      note(
        'No group is waiting for a name. To sort a folder of photos into groups, run ',
        tag('code', {}, 'circlet group PHOTOS --index=INDEX'),
      ),
    ];
  }
  function rowOf({ label, count }: LabelCount): HTMLLIElement {
    const form = labelForm('Who or what is this?', 'Name', async (name) => {
      if (await renameOrMerge(label, name)) dismiss(row, 'input');
    });
    const row = tag('li', {}, tile(label, picturesOf(label, PICTURES_PER_GROUP), counted(count, 'picture')), form);
    return row;
  }
  return [
    note('A name that exists merges the two. Open a group to split or remove it.'),
    pagedList('rows groups', groups, ROWS_PER_PAGE, rowOf),
  ];
}

export async function suspectsView(): Promise<Child[]> {
  const { suspects, unchecked } = await call<{ suspects: Suspect[]; unchecked?: number }>('GET', 'suspects');
  const uncheckedNote = unchecked
    ? [note(`The index is large, so the check left out ${counted(unchecked, 'picture')}.`)]
    : [];
  if (suspects.length === 0) return [note('No likely mistake was found.'), ...uncheckedNote];
  function rowOf({ kind, item, other }: Suspect): HTMLLIElement {
    const action = (text: string, change: () => Promise<boolean>): HTMLElement =>
      button(text, async () => {
        // Moving or merging into a label that has just been merged away would bring it back.
        const gone = [item, other].find(({ label }) => countOf(label) === 0);
        if (gone !== undefined) {
          dismiss(row, 'button');
          throw new Error(`Nothing was changed, because “${gone.label}” is gone. Reload the page to check again.`);
        }
        if (await change()) dismiss(row, 'button');
      });
    const remove = ({ id, label }: Item): HTMLElement =>
      action(`Remove from “${label}”`, () => removeItems(label, [id]));
    // No button offers to merge a named label into an unnamed group, which would lose the name.
    const merge = ({ label: from }: Item, { label: to }: Item): HTMLElement[] =>
      isGroup(to) && !isGroup(from) ? [] : [action(`Merge into “${to}”`, () => renameOrMerge(from, to))];
    // Each kind of suspect maps to its explanation, followed by the buttons that resolve it.
    const [explanation = '', ...actions] = {
      misfiled: [
        'The first picture fits the other label better.',
        action(`Move to “${other.label}”`, () => moveItems([item.id], other.label)),
        remove(item),
      ],
      'same-thing': ['These two labels may be one.', ...merge(other, item), ...merge(item, other)],
      copy: ['One picture has two labels.', remove(item), remove(other)],
    }[kind];
    const pair = tag('div', { class: 'evidence' }, itemTile(item), itemTile(other));
    const row = tag(
      'li',
      {},
      pair,
      tag('div', {}, tag('p', {}, explanation), tag('div', { class: 'sources' }, ...actions)),
    );
    return row;
  }
  return [...uncheckedNote, pagedList('rows suspects', suspects, ROWS_PER_PAGE, rowOf)];
}

/** Takes away a row that is done, and passes the focus to the next one's control. */
function dismiss(row: HTMLElement, controlSelector: string): void {
  const next = row.nextElementSibling ?? row.previousElementSibling;
  (next?.querySelector<HTMLElement>(controlSelector) ?? byId('view-title')).focus();
  row.remove();
}

/** @param reload - Shows the view afresh. */
export async function labelView(label: string, reload: () => Promise<void>): Promise<Child[]> {
  const items: Item[] = [];
  for (let after: number | null = 0; after !== null;) {
    const page = await listItems({ label, after, limit: ITEMS_PER_REQUEST });
    items.push(...page.items);
    after = page.next;
  }
  if (items.length === 0) return [note('This label has no pictures. It may have been renamed or removed.')];
  const selected = new Set<number>();
  async function refreshIfChanged(isChanged: Promise<boolean>): Promise<void> {
    if (!(await isChanged)) return;
    if (countOf(label) > 0) await reload();
    else location.replace(isGroup(label) ? '#groups' : '#labels');
  }
  const rename = labelForm('New or existing name', 'Rename or merge', async (name) => {
    if (await renameOrMerge(label, name)) location.replace(linkTo(name));
  });
  const count = tag('strong', { role: 'status' });
  const selectionBar = tag(
    'div',
    { class: 'sources selection', hidden: '' },
    count,
    button('Split off', () => refreshIfChanged(splitItems([...selected]))),
    button('Remove', () => refreshIfChanged(removeItems(label, [...selected])), 'danger'),
    labelForm('Another label', 'Move', (name) => refreshIfChanged(moveItems([...selected], name))),
  );
  function rowOf({ id }: Item): HTMLLIElement {
    const box = tag('input', { type: 'checkbox', 'aria-label': `Picture ${id}` });
    box.onchange = () => {
      selected[box.checked ? 'add' : 'delete'](id);
      selectionBar.hidden = selected.size === 0;
      count.textContent = `${selected.size} selected`;
    };
    box.onkeydown = (event) => {
      if (event.key !== 'Enter') return;
      event.preventDefault();
      selectionBar.querySelector('button')?.focus();
    };
    return tag('li', {}, tag('label', { class: 'choice' }, box, thumbnail(id)));
  }
  return [
    tag(
      'div',
      { class: 'sources' },
      rename,
      button('Remove all', () => refreshIfChanged(removeItems(label)), 'danger'),
    ),
    note(
      `${counted(items.length, 'picture')}. Select those that do not belong.`,
      tag('span', { class: 'keys' }, ' Space selects, and Enter goes to the actions.'),
    ),
    pagedList('tiles', items, TILES_PER_PAGE, rowOf),
    selectionBar,
  ];
}
