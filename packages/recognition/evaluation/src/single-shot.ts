/**
 * Returns, for one re-identification query, the distribution of the correct person's rank when the gallery has one
 * random image of each person. Entry r is the probability of rank r + 1. CUHK03's classic protocol estimates the same
 * from ten random galleries.
 *
 * Given an image of the correct person, each other person outranks it independently. The probability is the fraction of
 * that person's images that are more similar. The distribution of how many do so is built up one person at a time.
 *
 * @param row - The query's similarities to the gallery. The lower index wins a tie.
 * @param positives - The images of the correct person, at least one.
 * @param others - The images of each other person.
 * @param length - The number of ranks to return.
 */
export function rankChances(
  row: Float32Array,
  positives: readonly number[],
  others: Iterable<readonly number[]>,
  length: number,
): Float64Array {
  const persons = [...others];
  const chances = new Float64Array(length);
  for (const positive of positives) {
    const similarity = row[positive] as number;
    const isBefore = (index: number): boolean => {
      const other = row[index] as number;
      return other > similarity || (other === similarity && index < positive);
    };
    const distribution = new Float64Array(length);
    distribution[0] = 1;
    for (const images of persons) {
      const probability = images.reduce((count, index) => count + Number(isBefore(index)), 0) / images.length;
      if (probability === 0) continue;
      for (let rank = length - 1; rank >= 0; rank -= 1) {
        distribution[rank] =
          (distribution[rank] as number) * (1 - probability) + (distribution[rank - 1] ?? 0) * probability;
      }
    }
    distribution.forEach((chance, rank) => (chances[rank] = (chances[rank] as number) + chance / positives.length));
  }
  return chances;
}
