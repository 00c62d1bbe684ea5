const BINS_PER_POSITIVE = 32;

/**
 * Returns the ascending 1-based ranks of a query's positives, when the gallery is ordered by descending similarity and
 * ties by index. Ignored entries take no rank.
 *
 * Only the P positives are sorted, and a search finds how many of them precede each other entry. A table over bins of
 * the similarity narrows that search, mostly to nothing. That costs about O(G) instead of O(G log G) for a full sort.
 *
 * @param row - The query's similarities to the G gallery entries.
 * @param positives - The gallery indices of the matches, in ascending order.
 * @param ignored - Gallery indices that do not count, such as the query itself or junk. None may be a positive.
 * @param scratch - An array of G zeros, which is zero again on return.
 */
export function positiveRanks(
  row: Float32Array,
  positives: readonly number[],
  ignored: readonly number[],
  scratch: Uint8Array,
): Int32Array {
  const at = (index: number): number => row[index] as number;
  const ordered = Int32Array.from(positives).sort((a, b) => at(b) - at(a) || a - b);
  const numPositives = ordered.length;
  const similarities = Float32Array.from(ordered, at);
  for (const index of positives) scratch[index] = 1;
  for (const index of ignored) scratch[index] = 1;

  const numAfter = new Int32Array(numPositives + 1); // [k]: other entries with exactly k positives before them
  const lowest = numPositives === 0 ? Infinity : (similarities[numPositives - 1] as number);
  const numBins = Math.min(BINS_PER_POSITIVE * numPositives, row.length);
  const highest = similarities[0] ?? lowest;
  const binsPerUnit = highest > lowest ? (numBins - 1) / (highest - lowest) : 0;
  const binOf = (similarity: number): number => (similarity < highest ? ((highest - similarity) * binsPerUnit) | 0 : 0);
  const numBefore = new Int32Array(numBins + 1); // [b]: positives in the bins before b
  for (let bin = 1, count = 0; bin <= numBins; bin += 1) {
    while (count < numPositives && binOf(similarities[count] as number) < bin) count += 1;
    numBefore[bin] = count;
  }
  for (let index = 0; index < row.length; index += 1) {
    const similarity = at(index);
    if (similarity < lowest || scratch[index] === 1) continue; // behind all positives, or not counted
    const bin = binOf(similarity);
    let low = numBefore[bin] as number;
    let high = numBefore[bin + 1] as number;
    while (low < high) {
      const middle = (low + high) >> 1;
      const other = similarities[middle] as number;
      const positiveFirst = other > similarity || (other === similarity && (ordered[middle] as number) < index);
      if (positiveFirst) low = middle + 1;
      else high = middle;
    }
    numAfter[low] = (numAfter[low] as number) + 1;
  }

  for (const index of positives) scratch[index] = 0;
  for (const index of ignored) scratch[index] = 0;
  let numOthers = 0;
  return Int32Array.from(ordered, (_, k) => {
    numOthers += numAfter[k] as number;
    return k + 1 + numOthers;
  });
}
