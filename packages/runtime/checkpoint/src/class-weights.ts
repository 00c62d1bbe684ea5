// The class weights may take gigabytes, but only training needs them. A model's users skip them in its files.
import type { TensorEntry } from './safetensors-header.ts';

/** Tells whether a tensor is the class weights, their EMA or their optimizer's state. */
export function isClassWeights(name: string): boolean {
  return /^(?:average\/|optimizer\/[^/]+\/)?head\.weight$/.test(name);
}

export function isMostlyClassWeights(entries: readonly TensorEntry[]): boolean {
  return (
    entries.reduce((lead, { name, begin, end }) => lead + (isClassWeights(name) ? end - begin : begin - end), 0) > 0
  );
}
