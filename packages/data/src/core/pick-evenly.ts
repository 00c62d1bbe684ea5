/** Picks at most `count` entries at even distances, from the first on. */
export function pickEvenly<T>(entries: ArrayLike<T>, count: number): T[] {
  return evenIndices(entries.length, count).map((index) => entries[index] as T);
}

/** Returns the indices that {@link pickEvenly} picks among this many entries. */
export function evenIndices(numEntries: number, count: number): number[] {
  const length = Math.min(count, numEntries);
  return Array.from({ length }, (_, index) => Math.floor((index * numEntries) / length));
}
