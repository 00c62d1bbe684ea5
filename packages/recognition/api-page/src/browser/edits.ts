// The changes that the page makes to the index. Another tab may have changed it since a view was drawn, so each request
// names the items that were shown and their label, and the server touches no others. Each function returns whether the
// user went through with it.
import { counted } from '@circlet/common/format';
import { announce, button, fill, reloadView, show, tag } from './dom.ts';
import { countOf, linkTo, refreshLabels } from './labels.ts';
import { idsOfLabel, ifEditable, ITEMS_PER_REQUEST, post } from './server.ts';

interface Relabelling {
  readonly verb: 'rename' | 'merge' | 'move';
  readonly ids: readonly number[];
  readonly from: string;
  readonly to: string;
}

interface Moved {
  readonly moved: number;
  readonly warnings?: readonly string[];
}

/** The last relabelling is stored with the tab, so that it can be undone after a reload. */
const UNDO_KEY = 'circlet-undo';

const pictures = (count: number): string => counted(count, 'picture');

/** Shows the current view afresh, and returns the error that says why. */
function outdatedError(label: string): Error {
  reloadView();
  return new Error(`Nothing was changed, because “${label}” has been edited elsewhere. Look at it again.`);
}

/** Renames a label, or merges it into one that exists if the user agrees. `shown` is its ids, or their number. */
export async function renameOrMerge(from: string, to: string, shown?: readonly number[] | number): Promise<boolean> {
  if (from === to) return false;
  const [current] = await Promise.all([idsOfLabel(from), refreshLabels()]);
  const isAsShown =
    typeof shown === 'object' ? shown.join() === current.join() : current.length === (shown ?? current.length);
  if (!isAsShown || current.length === 0) throw outdatedError(from);
  const verb = countOf(to) > 0 ? 'merge' : 'rename';
  const question = `Merge “${from}” (${pictures(current.length)}) into “${to}” (${pictures(countOf(to))})?`;
  if (verb === 'merge' && !confirm(question)) return false;
  const { moved, warnings } = await post<Moved>(`labels/${verb}`, { from, to, ids: current });
  const done = verb === 'merge' ? `Merged “${from}” into “${to}”.` : `Renamed “${from}” to “${to}”.`;
  return await finish(done, current.length - moved, { verb, ids: current, from, to }, warnings);
}

export async function moveItems(from: string, ids: readonly number[], to: string): Promise<boolean> {
  if (from === to) return false;
  const { moved, warnings } = await post<Moved>('items/move', { from, ids, label: to });
  if (moved === 0) throw outdatedError(from);
  return await finish(
    `Moved ${pictures(moved)} to “${to}”.`,
    ids.length - moved,
    { verb: 'move', ids, from, to },
    warnings,
  );
}

/** Moves items to a new unnamed group. */
export async function splitItems(from: string, ids: readonly number[]): Promise<boolean> {
  const { label: to } = await post<{ label: string }>('items/split', { from, ids });
  const moved = (await idsOfLabel(to)).length;
  return await finish(`Moved ${pictures(moved)} to “${to}”.`, ids.length - moved, { verb: 'move', ids, from, to });
}

export async function removeItems(from: string, ids: readonly number[]): Promise<boolean> {
  const question = `Erase ${pictures(ids.length)} of “${from}” from the index? This cannot be undone. Your own files stay.`;
  if (!confirm(question)) return false;
  const { removed } = await post<{ removed: number }>('items/remove', { from, ids });
  if (removed === 0) throw outdatedError(from);
  return await finish(`Removed ${pictures(removed)} of “${from}”.`, ids.length - removed, null);
}

/** Enrols pictures that are in no group. */
export async function nameLonePictures(keys: readonly string[], label: string): Promise<boolean> {
  if (keys.length > ITEMS_PER_REQUEST) throw new Error(`Select at most ${pictures(ITEMS_PER_REQUEST)} at a time.`);
  const { ids, warnings } = await post<{ ids: number[]; warnings: string[] }>('alone/name', { keys, label });
  return await finish(`Enrolled ${pictures(ids.length)} as “${label}”.`, keys.length - ids.length, null, warnings);
}

async function finish(
  done: string,
  numPassedOver: number,
  undoable: Relabelling | null,
  warnings: readonly string[] = [],
): Promise<true> {
  if (undoable === null) sessionStorage.removeItem(UNDO_KEY);
  else sessionStorage.setItem(UNDO_KEY, JSON.stringify(undoable));
  const passedOver = `This left out ${pictures(numPassedOver)} that had been edited elsewhere.`;
  showLastEdit(numPassedOver > 0 ? [passedOver, ...warnings] : warnings);
  await refreshLabels();
  announce(done);
  return true;
}

/** Shows the button that undoes the last relabelling, with the warnings of the last edit. */
export function showLastEdit(warnings: readonly string[] = []): void {
  const last = JSON.parse(sessionStorage.getItem(UNDO_KEY) ?? 'null') as Relabelling | null;
  const controls = last === null ? [] : ifEditable(button(`Undo the ${last.verb} to “${last.to}”`, () => undo(last)));
  fill('last-edit', ...warnings.map((text) => tag('p', { role: 'alert' }, text)), ...controls);
  show('last-edit', warnings.length + controls.length > 0);
}

async function undo({ ids, from, to }: Relabelling): Promise<void> {
  const { moved } = await post<Moved>('items/undo', { ids, from: to, to: from });
  await finish(`Returned ${pictures(moved)} to “${from}”.`, ids.length - moved, null);
  if (location.hash === linkTo(to) && countOf(to) === 0) location.replace(linkTo(from));
  else reloadView();
}
