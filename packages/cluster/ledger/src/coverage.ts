import type { Range } from './record.ts';

/**
 * The result of checking that each planned sample was trained exactly once. A position is an index in the sampler's
 * stream of samples. Each list of ranges [begin, end) is sorted, and adjacent ranges are merged.
 */
export interface Coverage {
  /** These planned positions were never trained. */
  readonly gaps: readonly Range[];
  /** These positions were trained more than once. */
  readonly duplicates: readonly Range[];
  /** These positions were trained, but lie after the planned end. */
  readonly beyond: readonly Range[];
}

/** Compares n unordered ranges of any length with the planned positions 0 … plannedEnd − 1, in O(n log n). */
export function coverageOf(ranges: readonly Range[], plannedEnd: number): Coverage {
  // This is a sweep line. `changes` maps each boundary to the number of ranges that begin there minus those that end.
  const changes = new Map<number, number>([
    [0, 0],
    [plannedEnd, 0],
  ]);
  for (const [begin, end] of ranges) {
    changes.set(begin, (changes.get(begin) ?? 0) + 1);
    changes.set(end, (changes.get(end) ?? 0) - 1);
  }
  const bounds = [...changes.keys()].sort((a, b) => a - b);
  const found = { gaps: [] as Range[], duplicates: [] as Range[], beyond: [] as Range[] };
  let timesTrained = 0;
  bounds.slice(0, -1).forEach((begin, index) => {
    timesTrained += changes.get(begin) ?? 0;
    const range: Range = [begin, bounds[index + 1] as number];
    if (timesTrained > 1) appendRange(found.duplicates, range);
    if (timesTrained === 0 && begin < plannedEnd) appendRange(found.gaps, range);
    if (timesTrained > 0 && begin >= plannedEnd) appendRange(found.beyond, range);
  });
  return found;
}

function appendRange(list: Range[], range: Range): void {
  const last = list.at(-1);
  if (last?.[1] === range[0]) last[1] = range[1];
  else list.push(range);
}
