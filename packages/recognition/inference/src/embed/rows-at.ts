/** Gathers rows of an [N, D] matrix, as `values[rows]` does in PyTorch. */
export function rowsAt(values: Float32Array, dimension: number, rows: readonly number[]): Float32Array {
  const taken = new Float32Array(rows.length * dimension);
  rows.forEach((row, index) => taken.set(values.subarray(row * dimension, (row + 1) * dimension), index * dimension));
  return taken;
}
