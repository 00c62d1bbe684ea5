// Finds the nearest neighbours of all vectors among themselves. It compares each pair once, in 16-bit integers, which are
// accurate to about 1e-4 and of which a SIMD instruction multiplies twice as many as floats.
// The matrix of dot products is computed in blocks: a WebAssembly kernel multiplies Q vectors (the queries) with R.
// Shapes: N = vectors (rows), K = neighbours, Q = NUM_QUERIES, R = ROWS_PER_CALL, W = 32-bit words of a vector.
import {
  assemble,
  AT,
  type Code,
  i32Const,
  localGet,
  localSet,
  loop,
  simd,
  v128Load,
  WASM_PAGE_BYTES,
} from '@circlet/common/wasm';
import { advance } from './dots-kernel.ts';
import { requireWasm } from './flat-search.ts';

/** The kernel multiplies a row with this many queries at once, four to a register. */
const NUM_QUERIES = 24;
/** The products of this many rows stay in the cache until they are read. */
const ROWS_PER_CALL = 256;
/** Values are multiplied by this to become int16. The product of two unit vectors stays below 2³¹. */
const SCALE = 2 ** 15 - 1;
const WORD_BYTES = 4;
const V128_BYTES = 16;

/** Each row's best neighbours so far, in descending order, and the product that a further one must exceed. */
interface Best {
  readonly k: number;
  readonly rows_NK: Int32Array;
  readonly products_NK: Int32Array;
  readonly floors_N: Int32Array;
}

/** Lets the event loop run now and then, and throws if the call was aborted. */
export type Pause = () => Promise<void>;

/** Returns the `k` other rows with the largest dot product for each vector, nearest first. No vector may be longer than 1. */
export async function neighbourGraph(
  vectors: readonly Float32Array[],
  k: number,
  pause: Pause,
): Promise<{ neighbours: number[][]; similarities: number[][] }> {
  const count = vectors.length;
  const { loadQueries, multiply, products_RQ } = blockMultiplier(vectors);
  const lowest = (length: number): Int32Array => new Int32Array(length).fill(-(2 ** 31));
  const best: Best = { k, rows_NK: lowest(count * k), products_NK: lowest(count * k), floors_N: lowest(count) };
  for (let firstQuery = 0; firstQuery < count; firstQuery += NUM_QUERIES) {
    await pause();
    loadQueries(firstQuery);
    for (let begin = firstQuery + 1; begin < count; begin += ROWS_PER_CALL) {
      const end = Math.min(count, begin + ROWS_PER_CALL);
      multiply(begin, end);
      collect(best, products_RQ, firstQuery, begin, end);
    }
  }
  const listsOf = (values_NK: Int32Array, divisor: number): number[][] =>
    vectors.map((_, row) =>
      Array.from(values_NK.subarray(row * k, row * k + Math.min(k, count - 1)), (value) => value / divisor),
    );
  return { neighbours: listsOf(best.rows_NK, /* divisor */ 1), similarities: listsOf(best.products_NK, SCALE ** 2) };
}

/** Offers each product to both of its vectors. Only queries before the row count, so that each pair counts once. */
function collect(best: Best, products_RQ: Int32Array, firstQuery: number, begin: number, end: number): void {
  const { floors_N } = best;
  for (let row = begin; row < end; row++) {
    const offset = (row - begin) * NUM_QUERIES;
    const endQuery = Math.min(row, firstQuery + NUM_QUERIES);
    for (let query = firstQuery; query < endQuery; query++) {
      const product = products_RQ[offset + query - firstQuery] as number;
      if (product > (floors_N[query] as number)) insert(best, query, row, product);
      if (product > (floors_N[row] as number)) insert(best, row, query, product);
    }
  }
}

function insert({ k, rows_NK, products_NK, floors_N }: Best, row: number, neighbour: number, product: number): void {
  const last = row * k + k - 1;
  let at = last;
  for (; at > row * k && (products_NK[at - 1] as number) < product; at--) {
    products_NK[at] = products_NK[at - 1] as number;
    rows_NK[at] = rows_NK[at - 1] as number;
  }
  products_NK[at] = product;
  rows_NK[at] = neighbour;
  floors_N[row] = products_NK[last] as number;
}

/** Copies the vectors as int16 into WebAssembly memory. `multiply` fills `products_RQ` for the rows [begin, end). */
function blockMultiplier(vectors: readonly Float32Array[]): {
  loadQueries: (firstQuery: number) => void;
  multiply: (begin: number, end: number) => void;
  products_RQ: Int32Array;
} {
  const { Module, Instance } = requireWasm();
  // The memory has the queries [W, Q], the products [R, Q] and all rows [N, W]. Offsets count words of two int16.
  const numWords = Math.ceil((vectors[0]?.length ?? 1) / 2);
  const productsAt = NUM_QUERIES * numWords;
  const rowAt = (row: number): number => productsAt + NUM_QUERIES * ROWS_PER_CALL + row * numWords;
  const numPages = Math.ceil((WORD_BYTES * rowAt(vectors.length)) / WASM_PAGE_BYTES);
  const { dots, mem } = new Instance(new Module(assemble(numPages, { dots: dotsKernel(numWords) }))).exports as {
    dots: (endByte: number, beginByte: number, outputByte: number) => void;
    mem: { buffer: ArrayBuffer };
  };
  const [words, int16s] = [new Int32Array(mem.buffer), new Int16Array(mem.buffer)];
  const quantize = (value: number): number => Math.round(SCALE * value);
  vectors.forEach((vector, row) => int16s.set(vector.map(quantize), 2 * rowAt(row)));
  return {
    // The queries are transposed, so that one SIMD load takes the same word of four queries.
    loadQueries(firstQuery) {
      for (let query = 0; query < Math.min(NUM_QUERIES, vectors.length - firstQuery); query++) {
        const from = rowAt(firstQuery + query);
        for (let at = 0; at < numWords; at++) words[at * NUM_QUERIES + query] = words[from + at] as number;
      }
    },
    multiply: (begin, end) => dots(WORD_BYTES * rowAt(end), WORD_BYTES * rowAt(begin), WORD_BYTES * productsAt),
    products_RQ: words.subarray(productsAt, rowAt(0)),
  };
}

/**
 * Assembles the function `dots(END, AT, OUTPUT)`, whose arguments are byte offsets:
 *
 *     for each row from AT to END:
 *       sums[0…Q) = 0
 *       for each word w: sums[q] += dot(row[w], queries[w, q]) for all q
 *       append the sums at OUTPUT
 */
function dotsKernel(numWords: number): Code {
  // Locals have numbers, and END and AT are 0 and 1. QUERY is a byte offset. WORD and the sums are SIMD registers.
  const [OUTPUT, QUERY, WORD] = [2, 3, 4];
  const sums = Array.from({ length: NUM_QUERIES / 4 }, (_, at) => WORD + 1 + at);
  // The hex numbers are WebAssembly opcodes. A load or store is followed by log2 of its alignment, and its offset.
  const [i32x4Dot, i32x4Add, load32Splat, i32LtU] = [simd(0xba), simd(0xae), simd(0x09, 2, 0), 0x49];
  const v128Zero = simd(0x0c, ...new Uint8Array(16));
  const v128Store = (offset: number): Code => simd(0x0b, 4, offset);
  const beginLoop = [0x03, 0x40];
  const repeatIfTrue = [0x0d, 0, 0x0b]; // br_if 0, end

  const clearSums = sums.flatMap((sum) => [...v128Zero, ...localSet(sum)]);
  const rewindQueries = [...i32Const(0), ...localSet(QUERY)];
  const broadcastWord = [...localGet(AT), ...load32Splat, ...localSet(WORD)];
  const addProducts = sums.flatMap((sum, at) =>
    [
      localGet(WORD),
      localGet(QUERY),
      v128Load(V128_BYTES * at),
      i32x4Dot,
      localGet(sum),
      i32x4Add,
      localSet(sum),
    ].flat(),
  );
  const nextWord = [...advance(AT, WORD_BYTES), ...advance(QUERY, WORD_BYTES * NUM_QUERIES)];
  const hasMoreWords = [...localGet(QUERY), ...i32Const(WORD_BYTES * NUM_QUERIES * numWords), i32LtU];
  const sumOverWords = [...beginLoop, ...broadcastWord, ...addProducts, ...nextWord, ...hasMoreWords, ...repeatIfTrue];
  const storeSums = sums.flatMap((sum, at) => [...localGet(OUTPUT), ...localGet(sum), ...v128Store(V128_BYTES * at)]);
  const nextOutput = advance(OUTPUT, WORD_BYTES * NUM_QUERIES);
  // `loop` repeats while AT < END. Its stride is 0, because `nextWord` has moved AT to the next row.
  return loop(0, [...clearSums, ...rewindQueries, ...sumOverWords, ...storeSums, ...nextOutput]);
}
