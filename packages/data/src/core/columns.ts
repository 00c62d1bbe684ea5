type Numbers = Int32Array | Uint32Array | Float64Array | Uint8Array | Uint16Array;

/** A column is a growable typed array. 10 million offsets take 80 MB, and briefly more while the array doubles. */
export interface Column<T extends Numbers> {
  push(value: number): void;
  /** Returns a view of the pushed values. */
  values(): T;
}

export function column<T extends Numbers>(TypedArray: new (length: number) => T): Column<T> {
  let values = new TypedArray(1024);
  let length = 0;
  return {
    push(value) {
      if (length === values.length) {
        const larger = new TypedArray(2 * length);
        larger.set(values as never);
        values = larger;
      }
      values[length++] = value;
    },
    values: () => values.subarray(0, length) as T,
  };
}

/** Packs strings into one UTF-8 buffer. 10 million names of 20 bytes take 280 MB, and gigabytes as strings. */
export function textColumn(): { push(text: string): void; at(index: number): string } {
  let bytes = Buffer.allocUnsafe(65_536);
  let used = 0;
  const ends = column(Float64Array);
  return {
    push(text) {
      // A UTF-16 unit has at most three bytes.
      if (used + 3 * text.length > bytes.length) {
        const larger = Buffer.allocUnsafe(2 * bytes.length + 3 * text.length);
        bytes.copy(larger, 0, 0, used);
        bytes = larger;
      }
      used += bytes.write(text, used);
      ends.push(used);
    },
    at(index) {
      const values = ends.values();
      return bytes.toString('utf8', index === 0 ? 0 : (values[index - 1] as number), values[index]);
    },
  };
}
