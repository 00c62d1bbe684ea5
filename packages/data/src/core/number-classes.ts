/** This maps a file's numeric labels to dense class indices. The class names are zero-padded, so they sort numerically. */
export interface NumberedClasses {
  readonly classes: readonly string[];
  /** This holds the dense class index of each image. The shape is [N]. */
  readonly classIndex: Int32Array;
}

export function numberClasses(labels: Int32Array): NumberedClasses {
  const numbers = Int32Array.from(new Set(labels)).sort();
  const indexOf = new Map<number, number>();
  numbers.forEach((number, index) => indexOf.set(number, index));
  const width = String(numbers.at(-1) ?? 0).length;
  return {
    classes: Array.from(numbers, (number) => String(number).padStart(width, '0')),
    classIndex: labels.map((label) => indexOf.get(label) as number),
  };
}

/** Returns a label that was stored as a float, or null unless it is a non-negative int32. */
export function classOfFloat(label: number): number | null {
  return Number.isInteger(label) && label >= 0 && label < 2 ** 31 ? label : null;
}
