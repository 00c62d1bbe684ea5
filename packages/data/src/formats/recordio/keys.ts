import { FormatError } from '../../errors.ts';
import { readIdx } from './idx.ts';

/** This looks up the keys of a RecordIO file's records, which must be asked for in file order. */
export interface KeysInFileOrder {
  /**
   * Returns a record's key, or null if the index lacks it. @throws FormatError if the index has an offset between
   * records
   */
  of(offset: number): number | null;
  /** @throws FormatError if the index has offsets beyond the last record */
  mustBeDone(): void;
}

/** @throws FormatError, DataMissingError */
export async function keysInFileOrder(path: string): Promise<KeysInFileOrder> {
  const { keys, offsets } = await readIdx(path);
  const order = argsort(offsets);
  let next = 0;
  const offsetAt = (position: number): number => offsets[order?.[position] ?? position] as number;
  const assertMatch = (matches: boolean): void => {
    if (matches) return;
    throw new FormatError(path, 'the index of its RecordIO file', `no record begins at byte ${offsetAt(next)}`);
  };
  return {
    of(offset) {
      if (next >= keys.length || offsetAt(next) > offset) return null;
      assertMatch(offsetAt(next) === offset);
      const key = keys[order?.[next] ?? next] as number;
      next++;
      return key;
    },
    mustBeDone: () => assertMatch(next >= keys.length),
  };
}

/** Returns the indices that sort the offsets, or null if they are already sorted, as is usual. */
function argsort(offsets: Float64Array): Int32Array | null {
  let isSorted = true;
  for (let i = 1; i < offsets.length && isSorted; i++) isSorted = (offsets[i - 1] as number) <= (offsets[i] as number);
  if (isSorted) return null;
  return Int32Array.from(offsets.keys()).sort((a, b) => (offsets[a] as number) - (offsets[b] as number));
}
