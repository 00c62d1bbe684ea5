import { column } from '../../core/columns.ts';
import { textLines } from '../../core/text-lines.ts';
import { FormatError } from '../../errors.ts';

/** This looks up the keys (IDs) of an MXNet RecordIO file's records in its .idx file. Ask for them in file order. */
export interface KeysInFileOrder {
  /** Returns a record's key, or null if the index lacks it. @throws FormatError if the index has an offset between records */
  keyOf(offset: number): number | null;
  /** @throws FormatError if the index has offsets beyond the last record */
  assertExhausted(): void;
}

/** @throws FormatError, DataMissingError */
export async function keysInFileOrder(path: string): Promise<KeysInFileOrder> {
  const { keys, offsets } = await readIdx(path);
  // `order[i]` is the .idx entry of the file's i-th record. If `order` is null, that is entry i.
  const order = argsort(offsets);
  let next = 0;
  const offsetAt = (position: number): number => offsets[order?.[position] ?? position] as number;
  const assertMatch = (matches: boolean): void => {
    if (matches) return;
    throw new FormatError(path, 'the index of its RecordIO file', `no record begins at byte ${offsetAt(next)}`);
  };
  return {
    keyOf(offset) {
      if (next >= keys.length || offsetAt(next) > offset) return null;
      assertMatch(offsetAt(next) === offset);
      const key = keys[order?.[next] ?? next] as number;
      next++;
      return key;
    },
    assertExhausted: () => assertMatch(next >= keys.length),
  };
}

/** Returns the indices that sort the offsets, or null if they are already sorted, as is usual. */
function argsort(offsets: Float64Array): Int32Array | null {
  let isSorted = true;
  for (let i = 1; i < offsets.length && isSorted; i++) isSorted = (offsets[i - 1] as number) <= (offsets[i] as number);
  if (isSorted) return null;
  return Int32Array.from(offsets.keys()).sort((a, b) => (offsets[a] as number) - (offsets[b] as number));
}

/** Reads an .idx file, which has `key TAB offset` on each line, in the order of writing. */
async function readIdx(path: string): Promise<{ keys: Float64Array; offsets: Float64Array }> {
  const keys = column(Float64Array);
  const offsets = column(Float64Array);
  for await (const { text, number } of textLines(path, 'a RecordIO index')) {
    const tab = text.indexOf('\t');
    const [key, offset] = [parseCount(text.slice(0, tab)), parseCount(text.slice(tab + 1))];
    if (tab < 0 || key === null || offset === null) {
      throw new FormatError(path, 'a RecordIO index', `line ${number}: expected 'key TAB offset', got '${text}'`);
    }
    keys.push(key);
    offsets.push(offset);
  }
  return { keys: keys.values(), offsets: offsets.values() };
}

function parseCount(text: string): number | null {
  const trimmed = text.trim();
  const value = Number(trimmed);
  return /^\d{1,16}$/.test(trimmed) && Number.isSafeInteger(value) ? value : null;
}
