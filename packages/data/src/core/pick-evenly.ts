/** Picks at most `count` entries at even distances, from the first on. */
export function pickEvenly<T>(entries: ArrayLike<T>, count: number): T[] {
  const length = Math.min(count, entries.length);
  return Array.from({ length }, (_, index) => entries[Math.floor((index * entries.length) / length)] as T);
}
