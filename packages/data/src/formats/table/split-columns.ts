import { basename } from 'node:path';
import type { Part } from '../../contract.ts';
import { partOfName } from '../../core/split-names.ts';
import { DataTableError } from '../../errors.ts';
import type { Columns } from './columns.ts';

/** Returns the current row's text in the column with a role (a meaning, such as `split`), or ''. */
type Cell = (role: string) => string;
/** The number of rows of each split, and the first of them. */
type Tally = Map<Part | undefined, { count: number; readonly firstRow: number }>;

const TRUE = /^(?:true|yes|1(?:[.,]0+)?)$/i;
const FALSE = /^(?:|false|no|0(?:[.,]0+)?)$/i;

/** These boolean columns, such as fastai's `is_valid`, assign a split to the rows where they are true. */
const SPLIT_FLAGS: readonly (readonly [string, Part])[] = [
  ['istest', 'test'],
  ['isvalid', 'validation'],
  ['istrain', 'train'],
];

/**
 * Reads the split of each table row. It comes from the split column, or else from boolean columns. `is_query` or
 * `is_gallery` overrides both. Call `partOf` for each row, and then `finish`.
 */
export class SplitColumns {
  readonly #path: string;
  readonly #columns: Columns;
  readonly #nameOf: (role: string) => string;
  readonly #flags: typeof SPLIT_FLAGS;
  readonly #tally: Tally = new Map();
  #hasUsedFlags = false;
  /** This sentence names the first row whose split column holds no known split. */
  #unknownSplit: string | undefined;

  constructor(path: string, columns: Columns, nameOf: (role: string) => string) {
    this.#path = path;
    this.#columns = columns;
    this.#nameOf = nameOf;
    this.#flags = SPLIT_FLAGS.filter(([role]) => columns.byRole.has(role));
  }

  partOf(cell: Cell, row: number): Part | undefined {
    const part = this.#readPart(cell, row);
    const entry = this.#tally.get(part);
    if (entry === undefined) this.#tally.set(part, { count: 1, firstRow: row });
    else entry.count++;
    return part;
  }

  #readPart(cell: Cell, row: number): Part | undefined {
    let part = this.#columns.byRole.has('split') ? partOfName(cell('split')) : undefined;
    if (part === undefined) {
      if (this.#columns.byRole.has('split')) this.#unknownSplit ??= `Row ${row} has the split "${cell('split')}".`;
      if (this.#flags.length > 0) part = this.#partByFlags(cell, row);
    }
    // In open-metric-learning's tables, an image that is both query and gallery is searched among all the others.
    const [isQuery, isGallery] = [TRUE.test(cell('isquery')), TRUE.test(cell('isgallery'))];
    if (isQuery && isGallery) return part ?? 'validation';
    if (isQuery) return 'query';
    return isGallery ? 'gallery' : part;
  }

  #partByFlags(cell: Cell, row: number): Part {
    for (const [role] of this.#flags) {
      if (TRUE.test(cell(role)) || FALSE.test(cell(role))) continue;
      const remedy = `Use true or false, or ignore the column with --columns=${role}=`;
      throw new DataTableError(this.#path, `Row ${row} has "${cell(role)}" in ${this.#nameOf(role)}. ${remedy}`);
    }
    this.#hasUsedFlags = true;
    for (const [role, part] of this.#flags) if (TRUE.test(cell(role))) return part;
    // A row without a true flag is a test row if `is_train` says false, and otherwise a training row.
    return this.#columns.byRole.has('istrain') ? 'test' : 'train';
  }

  /** Checks the splits of the whole table, and tells which columns gave them. @throws DataTableError */
  finish(numRows: number): { usedRoles: string[]; warnings: string[] } {
    const { byRole, isSplitTentative } = this.#columns;
    const theColumn = (role: string): string => `the column ${this.#nameOf(role)} of ${basename(this.#path)}`;
    const hasSplits = [...this.#tally.keys()].some((part) => part !== undefined);
    const warnings: string[] = [];
    if (this.#unknownSplit !== undefined) {
      const problem = `${this.#unknownSplit} Use train, val, test, query or gallery, or ignore the column with --columns=split=`;
      // A column is only tentatively the split if its name, such as `set`, could mean something else.
      if (hasSplits || !isSplitTentative) throw new DataTableError(this.#path, problem);
      warnings.push(`${theColumn('split')} is not used as the split. ${problem}`);
    }
    if (!hasSplits) return { usedRoles: [], warnings };
    const isMostlyValidation = (this.#tally.get('validation')?.count ?? 0) > numRows / 2;
    if (this.#hasUsedFlags && byRole.has('isvalid') && isMostlyValidation) {
      const remedy = 'If it means something else, ignore it with --columns=isvalid=';
      warnings.push(`${theColumn('isvalid')} puts most rows into the validation split. ${remedy}`);
    }
    if (byRole.has('isquery')) assertConsistentQueryRoles(this.#path, this.#tally);
    return { usedRoles: this.#hasUsedFlags ? this.#flags.map(([role]) => role) : ['split'], warnings };
  }
}

function assertConsistentQueryRoles(path: string, tally: Tally): void {
  // `partOf` leaves a row in the validation split only if its `is_query` and `is_gallery` are equal.
  const bothOrNeither = tally.get('validation');
  if (bothOrNeither === undefined || !(tally.has('query') || tally.has('gallery'))) return;
  throw new DataTableError(
    path,
    `Row ${bothOrNeither.firstRow} is both query and gallery or neither, and other rows are only one. Give each image one role, ` +
      'or search every image among all others with --columns=is_query=,is_gallery=',
  );
}
