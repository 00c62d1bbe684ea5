// A spreadsheet takes the cell `=1+1` for a formula, and `007` or `3-4` for a number or a date. A leading apostrophe keeps
// such a label text. In other tables an apostrophe is part of its label, so those with such cells have an empty column
// that says so.

export const ESCAPES_COLUMN = 'labels_escaped';

/** How spreadsheets, pandas and databases write a missing value. */
export const MISSING: RegExp = /^(?:|nan|null|#?n\/a|<na>|\\N)$/i;
/** These labels begin with a letter or a pictogram, or are integers that a spreadsheet saves as they are. */
const PLAIN = /^(?:[\p{L}\p{So}_]|[1-9]\d{0,10}$|0$)/u;
/** A spreadsheet changes truth values and dates, although they begin with a letter. The reader changes these spaces. */
const CHANGED = /^(?:true|false)$|^(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\p{L}*\W*\d|\s$|\xa0/iu;

export function escapedLabel(label: string): string {
  if (PLAIN.test(label) && !CHANGED.test(label) && !MISSING.test(label)) return label;
  // Cells are trimmed, so a second apostrophe guards the end.
  return /[\s']$/.test(label) ? `'${label}'` : `'${label}`;
}

/** Reverses {@link escapedLabel}, or returns undefined for a cell that is not escaped. */
export function unescapedLabel(cell: string): string | undefined {
  const label = /^'(.+?)'?$/s.exec(cell)?.[1];
  // Some spreadsheets save a cell without its first apostrophe, so that of `'t Hooft` may be the label's own.
  return label === undefined || escapedLabel(label) === label ? undefined : label;
}
