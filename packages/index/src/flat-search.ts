// Exact search over vectors in memory, like faiss's IndexFlatIP. The vectors live in WebAssembly memories, where a SIMD
// kernel reads them without a copy.
import {
  assemble,
  AT,
  type Code,
  f32x4Add,
  i32Const,
  localGet,
  localSet,
  localTee,
  loop,
  simd,
  v128Load,
  wasm,
  WASM_PAGE_BYTES,
} from '@circlet/common/wasm';
import { IndexUnavailableError } from './errors.ts';

/** Memory grows by blocks of this size. The system commits a block's pages only as rows fill them. */
const BLOCK_BYTES = 2 ** 26;
/** A block is searched in tiles of this size. All queries visit a tile while it is in the L2 cache. */
const TILE_BYTES = 2 ** 17;
/** The kernel multiplies this many floats at a time, and rows are padded with zeros to a multiple of it. */
const STEP = 16;
const FLOAT_BYTES = 4;
const V128_BYTES = 16;

export interface Hit {
  readonly id: number;
  readonly similarity: number;
}

export interface FlatSearch {
  add(id: number, vector: Float32Array): void;
  remove(ids: ReadonlySet<number>): void;
  /** Returns the `k` largest dot products of each query, largest first and with ties by id. `except` has ids to skip. */
  nearest(queries: readonly { vector: Float32Array; except?: ReadonlySet<number> | undefined }[], k: number): Hit[][];
}

/** A block's memory holds its rows, then one query, then the products of one tile. */
interface Block {
  readonly floats: Float32Array;
  readonly ids: Float64Array;
  readonly dots: (endByte: number, beginByte: number, outputByte: number) => void;
}

export function requireWasm(): NonNullable<typeof wasm> {
  if (wasm === undefined) throw new IndexUnavailableError('Searching needs WebAssembly. Run Node without --jitless.');
  return wasm;
}

/** Returns the code of `local += bytes`. */
export function advance(local: number, bytes: number): Code {
  return [...localGet(local), ...i32Const(bytes), 0x6a, ...localSet(local)];
}

export function flatSearch(dimension: number, blockBytes: number = BLOCK_BYTES): FlatSearch {
  const { Module, Instance } = requireWasm();
  const width = STEP * Math.ceil(dimension / STEP);
  const rowsPerBlock = Math.ceil(blockBytes / (FLOAT_BYTES * width));
  const rowsPerTile = Math.ceil(TILE_BYTES / (FLOAT_BYTES * width));
  const queryAt = rowsPerBlock * width;
  const outputAt = queryAt + width;
  const numPages = Math.ceil((FLOAT_BYTES * (outputAt + rowsPerTile)) / WASM_PAGE_BYTES);
  const kernel = new Module(assemble(numPages, { dots: dotsKernel(FLOAT_BYTES * queryAt, FLOAT_BYTES * width) }));
  const blocks: Block[] = [];
  let numRows = 0;

  /** Returns a row's block, and allocates it if the row is the first beyond the existing blocks. */
  function blockOf(row: number): Block {
    if (row === blocks.length * rowsPerBlock) {
      const { dots, mem } = new Instance(kernel).exports as Pick<Block, 'dots'> & { mem: { buffer: ArrayBuffer } };
      blocks.push({ dots, floats: new Float32Array(mem.buffer), ids: new Float64Array(rowsPerBlock) });
    }
    return blocks[Math.floor(row / rowsPerBlock)] as Block;
  }
  const idAt = (row: number): number => blockOf(row).ids[row % rowsPerBlock] as number;
  function write(row: number, id: number, vector: Float32Array): void {
    const { floats, ids } = blockOf(row);
    floats.set(vector, (row % rowsPerBlock) * width);
    ids[row % rowsPerBlock] = id;
  }

  return {
    add: (id, vector) => write(numRows++, id, vector),
    remove(ids) {
      for (let row = numRows - 1; row >= 0 && ids.size > 0; row--) {
        if (!ids.has(idAt(row))) continue;
        // The last row fills the gap.
        numRows--;
        const begin = (numRows % rowsPerBlock) * width;
        const last = blockOf(numRows).floats.subarray(begin, begin + width);
        write(row, idAt(numRows), last);
        last.fill(0);
      }
      blocks.length = Math.ceil(numRows / rowsPerBlock);
    },
    nearest(queries, k) {
      const searches = queries.map(({ vector, except }): Search => ({ vector, except, hits: [], floor: -Infinity }));
      for (const [blockIndex, { floats, ids, dots }] of blocks.entries()) {
        const numFilled = Math.min(rowsPerBlock, numRows - blockIndex * rowsPerBlock);
        for (let begin = 0; begin < numFilled; begin += rowsPerTile) {
          const end = Math.min(numFilled, begin + rowsPerTile);
          const [products, tileIds] = [floats.subarray(outputAt, outputAt + end - begin), ids.subarray(begin, end)];
          for (const search of searches) {
            floats.set(search.vector, queryAt);
            dots(FLOAT_BYTES * width * end, FLOAT_BYTES * width * begin, FLOAT_BYTES * outputAt);
            collect(search, products, tileIds, k);
          }
        }
      }
      return searches.map(({ hits }) => keepBest(hits, k));
    },
  };
}

/** A query with its candidates so far. No similarity below `floor` can be among the best. */
interface Search {
  readonly vector: Float32Array;
  readonly except: ReadonlySet<number> | undefined;
  readonly hits: Hit[];
  floor: number;
}

function collect(search: Search, similarities: Float32Array, ids: Float64Array, k: number): void {
  const { floor, hits, except } = search;
  for (let row = 0; row < similarities.length; row++) {
    if ((similarities[row] as number) < floor) continue;
    const id = ids[row] as number;
    if (except?.has(id) !== true) hits.push({ id, similarity: similarities[row] as number });
  }
  if (hits.length >= 2 * k) search.floor = (keepBest(hits, k).at(-1) as Hit).similarity;
}

function keepBest(hits: Hit[], k: number): Hit[] {
  hits.sort((a, b) => b.similarity - a.similarity || a.id - b.id).splice(k);
  return hits;
}

/**
 * Returns the code of `dots`, which stores the product of each row and the query. Four sums hide the additions' latency.
 * The loop over a row is not unrolled further, because V8 would then spill its registers.
 */
function dotsKernel(queryByte: number, rowBytes: number): Code {
  // These are indices of locals. OUTPUT, QUERY and AT (in the rows) are byte cursors, and the rest are SIMD registers.
  const [OUTPUT, QUERY, SUMS] = [2, 3, [4, 5, 6, 7]] as const;
  const [f32x4Mul, v128Zero] = [simd(0xe6), simd(0x0c, ...new Uint8Array(16))];
  const [f32Add, i32LtU, f32Store] = [0x92, 0x49, [0x38, 2, 0]];
  const f32x4ExtractLane = (lane: number): Code => simd(0x1f, lane);
  const beginLoop = [0x03, 0x40];
  const repeatIfTrue = [0x0d, 0, 0x0b]; // br_if 0, end
  const step = SUMS.flatMap((sum, at) => [
    ...[...localGet(AT), ...v128Load(V128_BYTES * at), ...localGet(QUERY), ...v128Load(V128_BYTES * at), ...f32x4Mul],
    ...[...localGet(sum), ...f32x4Add, ...localSet(sum)],
  ]);
  const total = SUMS.flatMap((sum, at) => [...localGet(sum), ...(at === 0 ? [] : f32x4Add)]);
  const otherLanes = [1, 2, 3].flatMap((lane) => [...localGet(SUMS[0]), ...f32x4ExtractLane(lane), f32Add]);
  // The outer loop takes one row at a time. Its own stride is 0, because the inner loop advances AT.
  return loop(0, [
    ...[...SUMS.flatMap((sum) => [...v128Zero, ...localSet(sum)]), ...i32Const(queryByte), ...localSet(QUERY)],
    // do { step } while (QUERY < the query's end)
    ...[...beginLoop, ...step, ...advance(AT, FLOAT_BYTES * STEP), ...advance(QUERY, FLOAT_BYTES * STEP)],
    ...[...localGet(QUERY), ...i32Const(queryByte + rowBytes), i32LtU, ...repeatIfTrue],
    ...[...localGet(OUTPUT), ...total, ...localTee(SUMS[0]), ...f32x4ExtractLane(0), ...otherLanes, ...f32Store],
    ...advance(OUTPUT, FLOAT_BYTES),
  ]);
}
