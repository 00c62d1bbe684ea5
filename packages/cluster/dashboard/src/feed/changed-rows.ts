/** The difference between two versions of a list: its new length, and the changed rows with their indices. */
export interface ChangedRows<T> {
  readonly length: number;
  readonly rows: readonly (readonly [index: number, row: T])[];
}

/** Compares two versions of a list whose rows have only fields that `===` can compare. */
export function changedRows<T extends object>(before: readonly T[], now: readonly T[]): ChangedRows<T> {
  const rows = now.flatMap((row, index) => (isSame(before[index], row) ? [] : [[index, row] as const]));
  return { length: now.length, rows };
}

/** Applies a difference to a list. Unchanged rows keep their identity. */
export function withChanges<T>(before: readonly T[], { length, rows }: ChangedRows<T>): readonly T[] {
  const now = before.slice(0, length);
  for (const [index, row] of rows) now[index] = row;
  return now;
}

function isSame<T extends object>(a: T | undefined, b: T): boolean {
  return a !== undefined && (Object.keys(b) as (keyof T)[]).every((key) => a[key] === b[key]);
}
