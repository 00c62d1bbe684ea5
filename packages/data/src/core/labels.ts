import { column } from './columns.ts';

/** Labels become dense class indices. The class names are sorted, and numbers are zero-padded to sort numerically. */
interface DenseLabels {
  readonly classes: readonly string[];
  /** This holds the class index of each image. */
  readonly classIndex: Int32Array;
}

/** Collects a label for each image. Unless all labels are numbers, the classes sort by UTF-16 code unit. */
export function labelledClasses(): { push(label: string): void; finish(): DenseLabels } {
  const firstSeen = new Map<string, number>();
  const order = column(Int32Array);
  return {
    push(label) {
      if (!firstSeen.has(label)) firstSeen.set(label, firstSeen.size);
      order.push(firstSeen.get(label) as number);
    },
    finish() {
      const labels = [...firstSeen.keys()];
      const areNumbers = labels.every((label) => /^\d{1,15}$/.test(label));
      const width = labels.reduce((max, { length }) => Math.max(max, length), 0);
      const nameOf = (label: string): string => (areNumbers ? label.padStart(width, '0') : label);
      const sorted = labels
        .map((label, seen) => ({ name: nameOf(label), seen }))
        .sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
      const classes: string[] = [];
      const indexOf = new Int32Array(labels.length);
      for (const { name, seen } of sorted) {
        // 7 and 07 are one class.
        if (classes.at(-1) !== name) classes.push(name);
        indexOf[seen] = classes.length - 1;
      }
      return { classes, classIndex: order.values().map((seen) => indexOf[seen] as number) };
    },
  };
}

/** Maps the images' integer labels, which may have gaps, to class indices from 0. */
export function numberClasses(labels: Int32Array): DenseLabels {
  const numbers = Int32Array.from(new Set(labels)).sort();
  const indexOf = new Map(Array.from(numbers, (number, index) => [number, index]));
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
