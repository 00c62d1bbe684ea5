/** Computes a query's average precision from the 1-based ranks of its matches, by the plain and trapezoidal rules. */
export function averagePrecision(ranks: Int32Array): { plain: number; trapezoid: number } {
  let [plain, trapezoid] = [0, 0];
  ranks.forEach((rank, index) => {
    const at = (index + 1) / rank;
    // The trapezoidal rule averages the precision at a match with the precision one rank earlier.
    const before = rank === 1 ? 1 : index / (rank - 1);
    plain += at;
    trapezoid += (at + before) / 2;
  });
  return { plain: plain / ranks.length, trapezoid: trapezoid / ranks.length };
}
