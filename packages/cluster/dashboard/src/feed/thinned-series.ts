/** How a column's values are combined when rows are merged. `least` is the minimum, and `most` the maximum. */
export type Merge = 'mean' | 'least' | 'most' | 'last';

/** Maps each column to its merge rule. The first column is the sort key, such as the step, and merges as `last`. */
export type Columns = Readonly<Record<string, Merge>>;

export type Row<C extends Columns> = Readonly<Record<keyof C & string, number>>;

/** A series as plain data. Each row covers `stride` original rows. */
export interface SeriesData<C extends Columns> {
  readonly stride: number;
  /** The number of original rows in the last row, which may not be full yet. */
  readonly lastCount: number;
  readonly columns: Readonly<Record<keyof C & string, readonly number[]>>;
}

/**
 * A curve in bounded memory. Each row covers `stride` steps. When there would be more than `maxRows` rows, neighbors
 * are merged in pairs and the stride doubles. A mean column keeps the trend, and minimum and maximum columns keep the
 * spikes.
 *
 * Pushing an earlier step, as after a restart from a checkpoint, first removes all rows from that step on.
 */
export interface ThinnedSeries<C extends Columns> {
  readonly length: number;
  readonly stride: number;
  push(row: Row<C>): void;
  /** Removes the rows after the given key. */
  backTo(key: number): void;
  /** Returns a column without copying it. */
  column(name: keyof C & string): readonly number[];
  /** Returns a copy of the series. */
  data(): SeriesData<C>;
}

export function thinnedSeries<C extends Columns>(
  columns: C,
  maxRows: number,
  initialData: SeriesData<C> | null = null,
): ThinnedSeries<C> {
  type Name = keyof C & string;
  const names = Object.keys(columns) as Name[];
  const [keyColumn] = names as [Name];
  const entries = names.map((name) => [name, [...(initialData?.columns[name] ?? [])]]);
  const values = Object.fromEntries(entries) as Record<Name, number[]>;
  let stride = initialData?.stride ?? 1;
  let lastCount = initialData?.lastCount ?? stride;
  const valuesOf = (name: Name): number[] => values[name];
  /** Merges two values of a column, which cover `numA` and `numB` original rows. */
  const merged = (name: Name, a: number, numA: number, b: number, numB: number): number => {
    // A missing value (NaN) is ignored.
    if (Number.isNaN(a) || Number.isNaN(b)) return Number.isNaN(b) ? a : b;
    const rule = name === keyColumn ? 'last' : columns[name];
    if (rule === 'least') return Math.min(a, b);
    if (rule === 'most') return Math.max(a, b);
    return rule === 'last' ? b : (a * numA + b * numB) / (numA + numB);
  };
  const halve = (): void => {
    const length = valuesOf(keyColumn).length;
    for (const name of names) {
      const column = valuesOf(name);
      for (let index = 0; index < length; index += 2) {
        const isUnpaired = index + 1 >= length;
        // The pair's second row covers `stride` original rows, unless it is the last one, which may not be full.
        const numB = index + 1 === length - 1 ? lastCount : stride;
        column[index / 2] = isUnpaired
          ? (column[index] as number)
          : merged(name, column[index] as number, stride, column[index + 1] as number, numB);
      }
      column.length = Math.ceil(length / 2);
    }
    // With an even length, the last row was merged with the full row before it.
    if (length % 2 === 0) lastCount += stride;
    stride *= 2;
  };
  const cutFrom = (firstKey: number): void => {
    const keys = valuesOf(keyColumn);
    let { length } = keys;
    while (length > 0 && (keys[length - 1] as number) >= firstKey) length--;
    if (length === keys.length) return;
    for (const name of names) valuesOf(name).length = length;
    lastCount = stride;
  };
  // A series that was stored for the report has more rows than the dashboard keeps.
  while (valuesOf(keyColumn).length > maxRows) halve();
  return {
    get length() {
      return valuesOf(keyColumn).length;
    },
    get stride() {
      return stride;
    },
    backTo: (last) => cutFrom(last + 1),
    push(row) {
      cutFrom(row[keyColumn]);
      const { length } = valuesOf(keyColumn);
      if (length > 0 && lastCount < stride) {
        for (const name of names) {
          const column = valuesOf(name);
          column[length - 1] = merged(name, column[length - 1] as number, lastCount, row[name], 1);
        }
        lastCount++;
        return;
      }
      for (const name of names) valuesOf(name).push(row[name]);
      lastCount = 1;
      if (length + 1 > maxRows) halve();
    },
    column: (name) => valuesOf(name),
    data() {
      const copies = names.map((name) => [name, valuesOf(name).slice()] as const);
      return { stride, lastCount, columns: Object.fromEntries(copies) as Record<keyof C & string, number[]> };
    },
  };
}
