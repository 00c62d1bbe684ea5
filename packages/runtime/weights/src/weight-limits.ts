import { numElements } from '@circlet/common';
import { WeightsFormatError } from './errors.ts';
import { MAX_WEIGHTS_TENSORS, MAX_WEIGHTS_VALUES } from './limits.ts';

/** Returns a function that counts a file's tensors, and throws WeightsFormatError at too many tensors or values. */
export function weightCounter(path: string, format: string): (shape: readonly number[]) => void {
  let numTensors = 0;
  let numValues = 0;
  const assertAtMost = (limit: number, unit: string, found: number): void => {
    if (found <= limit) return;
    throw new WeightsFormatError(path, format, `expected at most ${limit} ${unit} in it, got ${found}`);
  };
  return (shape) => {
    numTensors += 1;
    assertAtMost(MAX_WEIGHTS_TENSORS, 'tensors', numTensors);
    numValues += numElements(shape);
    assertAtMost(MAX_WEIGHTS_VALUES, 'values', numValues);
  };
}

/** Checks the limits from the shapes alone, before any value is read. @throws WeightsFormatError */
export function assertWithinLimits(
  path: string,
  format: string,
  tensors: Iterable<{ readonly shape: readonly number[] }>,
): void {
  const count = weightCounter(path, format);
  for (const { shape } of tensors) count(shape);
}
