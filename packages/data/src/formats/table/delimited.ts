import Papa from 'papaparse';

/** Cell separators, in the order in which they are tried. */
export const DELIMITERS: readonly string[] = [',', '\t', ';', '|', ' '];

/**
 * Parses delimited text whose lines end with LF, and visits every row that is not empty. Cells are trimmed.
 *
 * @param visit - Receives the cells, the row's number from 1, and a description of any quoting error.
 * @returns The number of the last row. After a final LF, that is an empty one.
 */
export function forEachRow(
  text: string,
  { delimiter, maxRows = 0 }: { readonly delimiter: string; readonly maxRows?: number },
  visit: (cells: readonly string[], row: number, problem: string | null) => void,
): number {
  let row = 0;
  // Papa Parse takes a quote for text if a space comes before it, as in `a.jpg, "cat"`. The pattern takes in the whole
  // quoted cell, so that the spaces inside it stay.
  const padding = delimiter === ' ' ? null : new RegExp(`(^|[${delimiter}]) *("[^"]*"(?:"[^"]*")*|")`, 'gm');
  const source = maxRows === 0 ? text : text.slice(0, 2 ** 20);
  Papa.parse<string[]>(padding === null ? source : source.replace(padding, '$1$2'), {
    delimiter,
    newline: '\n',
    preview: maxRows,
    step({ data, errors }) {
      row++;
      const cells = data.map((cell) => cell.trim()).filter((cell) => delimiter !== ' ' || cell !== '');
      if (cells.every((cell) => cell === '')) return;
      visit(cells, row, errors.length === 0 ? null : 'a quote that is not closed at the end of its cell');
    },
  });
  return row;
}
