import type { GalleryFacts } from '../../feed/messages.ts';
import { byId, element, setText } from '../element.ts';
import type { PageState } from '../page-state.ts';
import { integer } from '../format.ts';

/** Shows held-out query images with their nearest neighbors, each marked as a correct or wrong match. */
export function gallery(fetchBlob: (path: string) => Promise<Blob>): (page: PageState) => void {
  const caption = element('p', { class: 'aside' });
  const list = element('ul', { class: 'lookups' });
  const empty = element('p', { class: 'empty' }, 'No validation has run yet.');
  byId('gallery').append(caption, element('div', { class: 'shown' }, list), empty);
  // The sheet is one image file that holds all thumbnails, like a sprite sheet.
  let shownSheetPath = '';
  let url = '';
  return ({ live }) => {
    const retrievals = live?.gallery ?? null;
    empty.hidden = retrievals !== null;
    if (retrievals === null || retrievals.sheet === shownSheetPath) return;
    shownSheetPath = retrievals.sheet;
    fetchBlob(retrievals.sheet)
      .then((blob) => {
        const next = URL.createObjectURL(blob);
        list.replaceChildren(...retrievals.queries.map((_query, row) => lookup(retrievals, row, next)));
        URL.revokeObjectURL(url);
        url = next;
        const topMatches = retrievals.queries.flatMap(({ neighbours }) => neighbours.slice(0, 1));
        const right = topMatches.filter(({ isRight }) => isRight).length;
        setText(
          caption,
          `After step ${integer(retrievals.step)}, ` +
            `the nearest neighbour is right for ${right} of these ${topMatches.length} queries. ` +
            'Each query is followed by its five nearest neighbours.',
        );
      })
      // If the images cannot be loaded, the next update tries again.
      .catch(() => (shownSheetPath = ''));
  };
}

/** Builds the row of one query. All thumbnails are tiles of one image at `url`, with a row per query. */
function lookup(retrievals: GalleryFacts, row: number, url: string): HTMLElement {
  const { name = '', neighbours = [] } = retrievals.queries[row] ?? {};
  const tile = (column: number, kind: string, label: string): HTMLElement => {
    const created = element('div', { class: `tile ${kind}`, role: 'img', 'aria-label': label, title: label });
    const { columns, queries } = retrievals;
    created.style.backgroundImage = `url("${url}")`;
    created.style.backgroundSize = `${100 * columns}% ${100 * queries.length}%`;
    const offsetPercent = (index: number, count: number): number => (count === 1 ? 0 : (100 * index) / (count - 1));
    created.style.backgroundPosition = `${offsetPercent(column, columns)}% ${offsetPercent(row, queries.length)}%`;
    return created;
  };
  const found = neighbours.map((neighbour, index) => {
    const verdict = neighbour.isRight ? 'right' : 'wrong';
    const label = `${index + 1}: ${neighbour.name}, ${verdict}, cosine ${neighbour.cosine.toFixed(2)}`;
    const created = tile(index + 1, verdict, label);
    created.append(element('span', { class: 'mark', 'aria-hidden': 'true' }, neighbour.isRight ? '✓' : '✕'));
    return created;
  });
  const caption = element('p', { class: 'name', title: name }, name);
  return element('li', { class: 'lookup' }, tile(0, 'query', `query: ${name}`), ...found, caption);
}
