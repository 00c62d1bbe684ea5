// The views that manage the index: its labels, one label's items, the unnamed groups, the lone pictures
// and the suspects.
// An item is an enrolled picture, a group is an unnamed cluster such as `group-3`, and a suspect is a likely mistake.
import { counted } from '@circlet/common/format';
import { announce, button, byId, type Child, labelForm, pagedList, tag } from './dom.ts';
import { moveItems, nameLonePictures, removeItems, renameOrMerge, splitItems } from './edits.ts';
import { countOf, isGroup, type LabelCount, linkTo, namedLabels, unnamedGroups } from './labels.ts';
import { itemTile, picturesOf, thumbnail, tile } from './pictures.ts';
import { access, call, idsOfLabel, ifEditable, type Item, itemById, post } from './server.ts';

interface Suspect {
  readonly kind: 'misfiled' | 'same-thing' | 'copy';
  readonly item: Item;
  readonly other: Item;
}

const [TILES_PER_PAGE, ROWS_PER_PAGE, PICTURES_PER_GROUP] = [84, 20, 6];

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
      if (await renameOrMerge(label, name, count)) takeAway(row, 'input');
    });
    const row = tag(
      'li',
      {},
      tile(label, picturesOf(label, PICTURES_PER_GROUP), counted(count, 'picture')),
      ...ifEditable(form),
    );
    return row;
  }
  return [
    ...ifEditable(note('A name that exists merges the two. Open a group to split or remove it.')),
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
        for (const { id, label } of [item, other]) {
          if ((await itemById(id))?.label === label) continue;
          takeAway(row, 'button');
          throw new Error(`Nothing was changed, because “${label}” has been edited. Reload the page to check again.`);
        }
        if (await change()) takeAway(row, 'button');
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
        action(`Move to “${other.label}”`, () => moveItems(item.label, [item.id], other.label)),
        remove(item),
      ],
      'same-thing': ['These two labels may be one.', ...merge(other, item), ...merge(item, other)],
      copy: ['One picture has two labels.', remove(item), remove(other)],
    }[kind];
    const keep = action('Not a mistake', async () => {
      await post('suspects/dismiss', { kind, item: item.id, other: other.id });
      announce('Dismissed. This is not listed again.');
      return true;
    });
    const pair = tag('div', { class: 'evidence' }, itemTile(item), itemTile(other));
    const row = tag(
      'li',
      {},
      pair,
      tag('div', {}, tag('p', {}, explanation), ...ifEditable(tag('div', { class: 'sources' }, ...actions, keep))),
    );
    return row;
  }
  return [...uncheckedNote, pagedList('rows suspects', suspects, ROWS_PER_PAGE, rowOf)];
}

/** Takes away a row that is done, and passes the focus to the next one's control. */
function takeAway(row: HTMLElement, controlSelector: string): void {
  const next = row.nextElementSibling ?? row.previousElementSibling;
  (next?.querySelector<HTMLElement>(controlSelector) ?? byId('view-title')).focus();
  row.remove();
}

/** @param reload - Shows the view afresh. */
export async function labelView(label: string, reload: () => Promise<void>): Promise<Child[]> {
  const ids = await idsOfLabel(label);
  if (ids.length === 0) return [note('This label has no pictures. It may have been renamed or removed.')];
  async function refreshIfChanged(isChanged: Promise<boolean>): Promise<void> {
    if (!(await isChanged)) return;
    if (countOf(label) > 0) await reload();
    else location.replace(isGroup(label) ? '#groups' : '#labels');
  }
  const rename = labelForm('New or existing name', 'Rename or merge', async (name) => {
    if (await renameOrMerge(label, name, ids)) location.replace(linkTo(name));
  });
  const removeAll = button('Remove all', () => refreshIfChanged(removeItems(label, ids)), 'danger');
  return [
    ...ifEditable(tag('div', { class: 'sources' }, rename, removeAll)),
    ...selectableTiles(ids, 'Select those that do not belong.', (selected) => [
      button('Split off', () => refreshIfChanged(splitItems(label, [...selected]))),
      button('Remove', () => refreshIfChanged(removeItems(label, [...selected])), 'danger'),
      labelForm('Another label', 'Move', (name) => refreshIfChanged(moveItems(label, [...selected], name))),
    ]),
  ];
}

export async function aloneView(reload: () => Promise<void>): Promise<Child[]> {
  const keys: string[] = [];
  for (let after: string | null = ''; after !== null;) {
    const page: { keys: string[]; next: string | null } = await call('GET', 'alone', { after });
    keys.push(...page.keys);
    after = page.next;
  }
  if (keys.length === 0) return [note('Grouping has left no picture alone.')];
  return selectableTiles(keys, 'Select those of one person or thing to name them.', (selected) => [
    labelForm('Who or what is this?', 'Name', async (name) => {
      if (await nameLonePictures([...selected], name)) await reload();
    }),
  ]);
}

/** Returns pictures with checkboxes, and the bar of actions that appears when some are selected. */
function selectableTiles<Id extends number | string>(
  ids: readonly Id[],
  instruction: string,
  actionsFor: (selected: ReadonlySet<Id>) => HTMLElement[],
): Child[] {
  const selected = new Set<Id>();
  const count = tag('strong', { role: 'status' });
  const selectionBar = tag('div', { class: 'sources selection', hidden: '' }, count, ...actionsFor(selected));
  function rowOf(id: Id): HTMLLIElement {
    if (!access.canEdit) return tag('li', {}, thumbnail(id));
    const name = `Picture ${typeof id === 'number' ? id : ids.indexOf(id) + 1}`;
    const box = tag('input', { type: 'checkbox', 'aria-label': name });
    box.onchange = () => {
      selected[box.checked ? 'add' : 'delete'](id);
      selectionBar.hidden = selected.size === 0;
      count.textContent = `${selected.size} selected`;
    };
    box.onkeydown = (event) => {
      if (event.key !== 'Enter') return;
      event.preventDefault();
      selectionBar.querySelector<HTMLElement>('button, input')?.focus();
    };
    return tag('li', {}, tag('label', { class: 'choice' }, box, thumbnail(id)));
  }
  const keyboardHelp = tag('span', { class: 'keys' }, ' Space selects, and Enter goes to the actions.');
  return [
    note(`${counted(ids.length, 'picture')}. `, ...ifEditable<Child>(instruction, keyboardHelp)),
    pagedList('tiles', ids, TILES_PER_PAGE, rowOf),
    ...ifEditable(selectionBar),
  ];
}
