import { markup, type Markup } from '../markup.ts';

/** A table row with a name and one cell for each run. */
export interface TableRow {
  readonly name: string;
  readonly cells: readonly (string | Markup)[];
  readonly isCode?: boolean;
}

/**
 * Renders a table with a column for each run, and a header if there are several. A wide table scrolls, also by
 * keyboard.
 */
export function runTable(caption: string, runs: readonly string[], rows: readonly TableRow[]): Markup {
  const head =
    runs.length < 2
      ? null
      : markup`<thead><tr><td></td>${runs.map((run) => markup`<th scope="col">${run}</th>`)}</tr></thead>`;
  return markup`<div class="scroll" tabindex="0" role="group" aria-label="${caption}"><table><caption class="unseen">${caption}</caption>${head}<tbody>${rows.map(
    ({ name, cells, isCode }) =>
      markup`<tr><th scope="row">${isCode === true ? markup`<code>${name}</code>` : name}</th>${cells.map((cell) => markup`<td>${cell}</td>`)}</tr>`,
  )}</tbody></table></div>`;
}
