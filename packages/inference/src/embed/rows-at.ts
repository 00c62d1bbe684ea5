/** Some rows of a matrix, in the order asked for. @param values [N, D] @returns [rows, D] */
export function rowsAt(values: Float32Array, dimension: number, rows: readonly number[]): Float32Array {
  const taken = new Float32Array(rows.length * dimension);
  rows.forEach((row, place) => taken.set(values.subarray(row * dimension, (row + 1) * dimension), place * dimension));
  return taken;
}
