// An index of millions of images keeps one typed array for each property, instead of one object for each image. That
// takes a fifth of the memory, and avoids V8's limits on the heap and on the entries of a Map or Set (2^24).
type Numbers = Int32Array | Uint32Array | Float64Array | Uint8Array | Uint16Array;

/** A column is a growable typed array. 10 million offsets take 80 MB, and briefly more while the array doubles. */
export interface Column<T extends Numbers> {
  push(value: number): void;
  /** Sets any entry. Zeros after the last other value take no memory. */
  set(index: number, value: number): void;
  /** Returns 0 for an entry that was never set. */
  at(index: number): number;
  /** Returns a view of the values. */
  values(): T;
}

export function column<T extends Numbers>(TypedArray: new (length: number) => T): Column<T> {
  let values = new TypedArray(1024);
  let length = 0;
  const write = (index: number, value: number): void => {
    if (index >= values.length) {
      const larger = new TypedArray(2 * index);
      larger.set(values as never);
      values = larger;
    }
    values[index] = value;
    if (index >= length) length = index + 1;
  };
  return {
    push: (value) => write(length, value),
    set(index, value) {
      if (value !== 0 || index < length) write(index, value);
    },
    at: (index) => (index < length ? (values[index] as number) : 0),
    values: () => values.subarray(0, length) as T,
  };
}

/** Numbers the distinct values of a column, such as its labels, in the order of their first occurrence. */
export class Dictionary {
  readonly texts: string[] = [];
  readonly #indexOf = new Map<string, number>();

  add(text: string): number {
    const known = this.#indexOf.get(text);
    if (known !== undefined) return known;
    // V8 stores a part of a string as a view, which would keep a whole table's text in memory.
    const copy = JSON.parse(JSON.stringify(text)) as string;
    this.#indexOf.set(copy, this.texts.length);
    return this.texts.push(copy) - 1;
  }

  has(text: string): boolean {
    return this.#indexOf.has(text);
  }
}

/** A page holds 2^16 texts, so no buffer nears Node's limit, and none is copied while the column grows. */
const PAGE_BITS = 16;
const PAGE_MASK = 2 ** PAGE_BITS - 1;
const LONE_SURROGATE = /\p{Surrogate}/u;

/** Strings as UTF-8. 10 million names of 20 bytes take 240 MB. */
export interface PackedTexts {
  readonly pages: readonly Buffer[];
  /** Each text ends at this offset in its page. */
  readonly ends: Uint32Array;
  /** UTF-8 cannot hold these texts, such as the names of files that are not UTF-8. */
  readonly irregular: ReadonlyMap<number, string>;
}

export function textAt({ pages, ends, irregular }: PackedTexts, index: number): string {
  const begin = (index & PAGE_MASK) === 0 ? 0 : ends[index - 1];
  return irregular.get(index) ?? (pages[index >>> PAGE_BITS] as Buffer).toString('utf8', begin, ends[index]);
}

export class TextColumn {
  length = 0;
  readonly #pages: Buffer[] = [];
  readonly #ends = column(Uint32Array);
  readonly #irregular = new Map<number, string>();

  /** Appends a text, and returns its index. */
  push(text: string): number {
    const index = this.length++;
    const [pageIndex, isFirst] = [index >>> PAGE_BITS, (index & PAGE_MASK) === 0];
    const begin = isFirst ? 0 : this.#ends.at(index - 1);
    // A new page most likely needs as many bytes as the one before it.
    let page = isFirst
      ? Buffer.alloc(Math.ceil(1.05 * this.#ends.at(Math.max(0, index - 1))))
      : (this.#pages[pageIndex] as Buffer);
    // A UTF-16 unit has at most three bytes.
    if (begin + 3 * text.length > page.length) page = Buffer.concat([page], 2 * page.length + 3 * text.length);
    this.#pages[pageIndex] = page;
    this.#ends.push(begin + page.write(text, begin));
    if (LONE_SURROGATE.test(text)) this.#irregular.set(index, text);
    return index;
  }

  at(index: number): string {
    const begin = (index & PAGE_MASK) === 0 ? 0 : this.#ends.at(index - 1);
    const page = this.#pages[index >>> PAGE_BITS] as Buffer;
    return this.#irregular.get(index) ?? page.toString('utf8', begin, this.#ends.at(index));
  }

  packed(): PackedTexts {
    const ends = this.#ends.values();
    const endOf = (page: number): number | undefined => ends[Math.min(ends.length, (page + 1) << PAGE_BITS) - 1];
    return { pages: this.#pages.map((page, at) => page.subarray(0, endOf(at))), ends, irregular: this.#irregular };
  }
}

/** A set of strings that numbers them in the order of their addition. It is a hash table with linear probing. */
export class TextSet {
  readonly #texts = new TextColumn();
  readonly #hashes = column(Int32Array);
  /** A slot holds a text's index plus 1, or 0 if it is free. */
  #slots = new Int32Array(1024);

  get size(): number {
    return this.#texts.length;
  }

  at(index: number): string {
    return this.#texts.at(index);
  }

  has(text: string): boolean {
    return this.#slots[this.#slotOf(text, hashOf(text))] !== 0;
  }

  /** Adds a text unless the set has it, and returns its index. */
  add(text: string): number {
    const hash = hashOf(text);
    const slot = this.#slotOf(text, hash);
    if (this.#slots[slot] !== 0) return (this.#slots[slot] as number) - 1;
    this.#hashes.push(hash);
    this.#slots[slot] = this.#texts.push(text) + 1;
    if (this.size > 0.7 * this.#slots.length) this.#grow();
    return this.size - 1;
  }

  /** Returns the slot that holds a text, or the free one where it belongs. */
  #slotOf(text: string | null, hash: number): number {
    const mask = this.#slots.length - 1;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const index = (this.#slots[slot] as number) - 1;
      if (index < 0 || (text !== null && this.#hashes.at(index) === hash && this.at(index) === text)) return slot;
    }
  }

  #grow(): void {
    this.#slots = new Int32Array(2 * this.#slots.length);
    for (let index = 0; index < this.size; index++) this.#slots[this.#slotOf(null, this.#hashes.at(index))] = index + 1;
  }
}

/** This is FNV-1a, with the high bits folded into the low ones, which choose the slot. */
function hashOf(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash ^ (hash >>> 15);
}
