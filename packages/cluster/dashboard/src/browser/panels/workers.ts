import type { WorkerFacts, WorkerState } from '../../feed/messages.ts';
import { phaseWords } from '../../feed/phase-words.ts';
import { byId, element, setAttribute, setText } from '../element.ts';
import type { PageState } from '../page-state.ts';
import { bytes, integer } from '../format.ts';

/** The column headings. The last column holds the Drain button and has none. */
const HEADINGS = ['Rank', 'State', 'Step', 'Activity', 'Memory', 'Device', 'Process', ''];

/** Rows are grouped by this many, because an IntersectionObserver on hundreds of single rows is slow. */
const ROWS_PER_GROUP = 8;

/** Each update also refreshes this many off-screen rows, the most outdated first. */
const OFFSCREEN_ROWS_PER_UPDATE = 4;

interface WorkerRow {
  /** The worker's latest status. */
  worker: WorkerFacts;
  /** The status that the cells currently show. */
  shown: WorkerFacts | null;
  readonly root: HTMLTableRowElement;
  readonly cells: readonly HTMLElement[];
  readonly drain: HTMLButtonElement;
}

/** Shows a row for each training worker, or a card on a narrow screen. Its Drain button asks it to leave the run. */
export function workers(onDrain: (worker: WorkerFacts) => void): (page: PageState) => void {
  // The ARIA roles are explicit, because some browsers stop treating a table as one when its rows are CSS grids.
  const count = element('p', { class: 'aside' });
  const heads = HEADINGS.map((head) =>
    head === '' ? element('td', { role: 'cell' }) : element('th', { scope: 'col', role: 'columnheader' }, head),
  );
  const header = element('thead', { role: 'rowgroup' }, element('tr', { role: 'row' }, ...heads));
  const table = element('table', { role: 'table' }, header);
  const region = { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': 'Workers, one per row' };
  const scroll = element('div', region, table);
  byId('workers').append(count, scroll);
  const rows = new Map<string, WorkerRow>();
  const groups: HTMLElement[] = [];
  /** The row groups that are visible, or that the observer has not reported on yet. */
  const visibleGroups = new Set<Element | null>();
  /** The rows whose cells are outdated. Changing text costs time even off screen, so they are updated lazily. */
  const outdatedRows = new Set<WorkerRow>();

  const update = (row: WorkerRow): void => {
    outdatedRows.delete(row);
    if (row.shown !== row.worker) fill(row);
  };
  const newRow = (worker: WorkerFacts): WorkerRow => {
    const drain = element('button', { type: 'button', class: 'quiet' }, 'Drain');
    drain.addEventListener('click', () => onDrain(row.worker));
    const rank = element('th', { scope: 'row', role: 'rowheader', 'data-head': 'Rank' });
    const others = HEADINGS.slice(1, -1).map((head) => element('td', { role: 'cell', 'data-head': head }));
    const root = element('tr', { role: 'row' }, rank, ...others, element('td', { role: 'cell', class: 'act' }, drain));
    const row: WorkerRow = { worker, shown: null, root, cells: [rank, ...others], drain };
    return row;
  };
  const newGroup = (): HTMLElement => {
    const group = element('tbody', { role: 'rowgroup' });
    table.append(group);
    visibleGroups.add(group);
    observer.observe(group);
    return group;
  };
  const updateVisible = (): void =>
    [...outdatedRows].filter(({ root }) => visibleGroups.has(root.parentElement)).forEach(update);
  // Outdated rows are updated when their group scrolls into view.
  const observer = new IntersectionObserver((entries) => {
    for (const { target, isIntersecting } of entries) visibleGroups[isIntersecting ? 'add' : 'delete'](target);
    updateVisible();
  });
  // Each update drops the rows of departed workers, puts the others in order, and then refreshes cells and counts.
  return ({ live }) => {
    if (live === null) return;
    const latest = live.workers;
    const currentIds = new Set(latest.map(({ id }) => id));
    for (const [id, row] of rows) {
      if (currentIds.has(id)) continue;
      row.root.remove();
      rows.delete(id);
      outdatedRows.delete(row);
    }
    latest.forEach((worker, index) => {
      const row = rows.get(worker.id) ?? newRow(worker);
      rows.set(worker.id, row);
      row.worker = worker;
      // A new row or a changed state is shown at once, even off screen. Other changes can wait.
      if (row.shown?.state !== worker.state) update(row);
      else if (row.shown !== worker) outdatedRows.add(row);
      const groupIndex = Math.floor(index / ROWS_PER_GROUP);
      const group = groups[groupIndex] ?? newGroup();
      groups[groupIndex] = group;
      const occupant = group.children[index % ROWS_PER_GROUP] ?? null;
      if (occupant !== row.root) group.insertBefore(row.root, occupant);
    });
    const emptyGroups = groups.splice(Math.ceil(latest.length / ROWS_PER_GROUP));
    for (const group of emptyGroups) {
      observer.unobserve(group);
      visibleGroups.delete(group);
      group.remove();
    }
    updateVisible();
    [...outdatedRows].slice(0, OFFSCREEN_ROWS_PER_UPDATE).forEach(update);
    const byState = new Map<WorkerState, number>();
    latest.forEach(({ state }) => byState.set(state, (byState.get(state) ?? 0) + 1));
    const counts = [...byState].map(([state, number]) => `${integer(number)} ${state}`);
    setText(count, latest.length === 0 ? 'No worker has joined yet.' : counts.join(' · '));
  };
}

function fill(row: WorkerRow): void {
  const { worker } = row;
  row.shown = worker;
  textsOf(worker).forEach((text, cell) => setText(row.cells[cell] as HTMLElement, text));
  setAttribute(row.root, 'data-state', worker.state);
  row.drain.hidden = !worker.canDrain;
  setAttribute(row.drain, 'aria-label', `Drain rank ${worker.rank}`);
}

function textsOf({ rank, state, step, phase, shareDone, memoryBytes, device, host, pid }: WorkerFacts): string[] {
  return [
    rank < 0 ? '–' : String(rank),
    state,
    integer(step),
    state === 'lost' ? '–' : `${phaseWords(phase)}${shareDone > 0 ? ` ${Math.round(100 * shareDone)} %` : ''}`,
    bytes(memoryBytes),
    device === '' ? '–' : device,
    `${pid} on ${host}`,
  ];
}
