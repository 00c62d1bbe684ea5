import { markup, type Markup } from '../markup.ts';

/** A table row with a name and one cell for each run. */
export interface TableRow {
  readonly name: string;
  readonly cells: readonly (string | Markup)[];
  readonly isCode?: boolean;
}

/** Renders a table with a column for each run, and a header if there are several. It scrolls, also by keyboard. */
export function runTable(caption: string, runs: readonly { name: string }[], rows: readonly TableRow[]): Markup {
  const head =
    runs.length < 2
      ? null
      : markup`<thead><tr><td></td>${runs.map(({ name }) => markup`<th scope="col">${name}</th>`)}</tr></thead>`;
  return markup`<div class="scroll" tabindex="0" role="group" aria-label="${caption}"><table><caption class="unseen">${caption}</caption>${head}<tbody>${rows.map(
    ({ name, cells, isCode }) =>
      markup`<tr><th scope="row">${isCode === true ? markup`<code>${name}</code>` : name}</th>${cells.map((cell) => markup`<td>${cell}</td>`)}</tr>`,
  )}</tbody></table></div>`;
}
