type Numbers = Int32Array | Uint32Array | Float64Array | Uint8Array | Uint16Array;

/** A column is a growable typed array. 10 million offsets take 80 MB, and briefly more while the array doubles. */
export interface Column<T extends Numbers> {
  push(value: number): void;
  /** Returns a view of the pushed values. */
  values(): T;
}

export function column<T extends Numbers>(allocate: (length: number) => T): Column<T> {
  let values = allocate(1024);
  let length = 0;
  return {
    push(value) {
      if (length === values.length) {
        const larger = allocate(2 * length);
        larger.set(values as never);
        values = larger;
      }
      values[length++] = value;
    },
    values: () => values.subarray(0, length) as T,
  };
}
