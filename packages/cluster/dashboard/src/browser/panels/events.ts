import type { RunEvent } from '../../feed/messages.ts';
import { byId, element } from '../element.ts';
import type { PageState } from '../page-state.ts';
import { clock } from '../format.ts';

const SIGNS: Readonly<Record<RunEvent['kind'], readonly [sign: string, name: string]>> = {
  good: ['✓', 'Good'],
  info: ['•', 'News'],
  warning: ['!', 'Warning'],
  failure: ['✕', 'Failure'],
};

/** Lists the run's events, newest first, each with its reason and advice. */
export function events(): (page: PageState) => void {
  const list = element('ol');
  const attributes = { class: 'events', tabindex: 0, role: 'log', 'aria-label': 'Events, the newest first' };
  const log = element('div', attributes, list);
  const empty = element('p', { class: 'empty' }, 'Nothing has happened yet.');
  byId('events').append(log, empty);
  let shown = 0;
  return ({ events: all }) => {
    for (const event of all) {
      if (event.id <= shown) continue;
      list.prepend(entry(event));
      shown = event.id;
    }
    const ids = new Set(all.map(({ id }) => String(id)));
    for (const item of Array.from(list.children)) if (!ids.has(item.getAttribute('data-id') ?? '')) item.remove();
    empty.hidden = all.length > 0;
  };
}

function entry({ id, timeMs, kind, text, reason, advice }: RunEvent): HTMLElement {
  const [sign, name] = SIGNS[kind];
  const item = element(
    'li',
    { 'data-id': id, 'data-kind': kind },
    element('span', { class: 'sign', role: 'img', 'aria-label': name }, sign),
    element('time', { datetime: new Date(timeMs).toISOString() }, clock(timeMs)),
    element('p', {}, text),
  );
  if (reason !== '') item.append(element('p', { class: 'reason' }, reason));
  if (advice !== '') item.append(element('p', { class: 'advice' }, advice));
  return item;
}
