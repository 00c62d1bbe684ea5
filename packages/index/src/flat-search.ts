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
import { IndexError } from './errors.ts';

/** Memory grows by blocks of this size. The system commits a block's pages only as rows fill them. */
const BLOCK_BYTES = 2 ** 26;
/** All queries visit this much of a block before any goes on, so that it stays in the L2 cache. */
const TILE_BYTES = 2 ** 17;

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
  readonly dots: (endByte: number, beginByte: number, queryByte: number, outputByte: number) => void;
}

export function flatSearch(dimension: number, blockBytes: number = BLOCK_BYTES): FlatSearch {
  if (wasm === undefined)
    throw new IndexError('UNAVAILABLE', 'Searching needs WebAssembly. Run Node without --jitless.');
  const { Module, Instance } = wasm;
  // Rows are padded with zeros to whole SIMD vectors.
  const width = 4 * Math.ceil(dimension / 4);
  const rowsPerBlock = Math.ceil(blockBytes / (4 * width));
  const rowsPerTile = Math.ceil(TILE_BYTES / (4 * width));
  const queryAt = rowsPerBlock * width;
  const outputAt = queryAt + width;
  const numPages = Math.ceil((4 * (outputAt + rowsPerTile)) / WASM_PAGE_BYTES);
  const kernel = new Module(assemble(numPages, { dots: dotsKernel(width) }));
  const blocks: Block[] = [];
  let numRows = 0;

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
        const begin = (--numRows % rowsPerBlock) * width;
        const last = blockOf(numRows).floats.subarray(begin, begin + width);
        write(row, idAt(numRows), last);
        last.fill(0);
      }
      blocks.length = Math.ceil(numRows / rowsPerBlock);
    },
    nearest(queries, k) {
      const searches = queries.map((query) => ({ ...query, hits: [] as Hit[], floor: -Infinity }));
      for (const [blockIndex, { floats, ids, dots }] of blocks.entries()) {
        const numFilled = Math.min(rowsPerBlock, numRows - blockIndex * rowsPerBlock);
        for (let begin = 0; begin < numFilled; begin += rowsPerTile) {
          const end = Math.min(numFilled, begin + rowsPerTile);
          for (const search of searches) {
            floats.set(search.vector, queryAt);
            dots(4 * width * end, 4 * width * begin, 4 * queryAt, 4 * outputAt);
            const { floor, hits, except } = search;
            for (let row = begin; row < end; row++) {
              const similarity = floats[outputAt + row - begin] as number;
              if (similarity < floor) continue;
              const id = ids[row] as number;
              if (except?.has(id) !== true) hits.push({ id, similarity });
            }
            if (hits.length >= 2 * k) search.floor = (keepBest(hits, k).at(-1) as Hit).similarity;
          }
        }
      }
      return searches.map(({ hits }) => keepBest(hits, k));
    },
  };
}

function keepBest(hits: Hit[], k: number): Hit[] {
  hits.sort((a, b) => b.similarity - a.similarity || a.id - b.id).splice(k);
  return hits;
}

/** Returns the code of `dots`, which stores the product of each row and the query. Four sums hide the additions' latency. */
function dotsKernel(width: number): Code {
  const [QUERY, OUTPUT, SUM] = [2, 3, 4];
  const [f32x4Mul, f32Add, f32Store, i32Add] = [simd(0xe6), 0x92, [0x38, 2, 0], 0x6a];
  const numSums = Math.min(4, width / 4);
  const products = Array.from({ length: width / 4 }, (_, step) => [
    ...[...localGet(AT), ...v128Load(16 * step), ...localGet(QUERY), ...v128Load(16 * step), ...f32x4Mul],
    ...(step < numSums ? [] : [...localGet(SUM + (step % numSums)), ...f32x4Add]),
    ...localSet(SUM + (step % numSums)),
  ]);
  const total = Array.from({ length: numSums }, (_, sum) => [...localGet(SUM + sum), ...(sum === 0 ? [] : f32x4Add)]);
  const f32x4ExtractLane = (lane: number): Code => simd(0x1f, lane);
  const otherLanes = [1, 2, 3].flatMap((lane) => [...localGet(SUM), ...f32x4ExtractLane(lane), f32Add]);
  return loop(4 * width, [
    ...products.flat(),
    ...[...localGet(OUTPUT), ...total.flat(), ...localTee(SUM), ...f32x4ExtractLane(0), ...otherLanes, ...f32Store],
    ...[...localGet(OUTPUT), ...i32Const(4), i32Add, ...localSet(OUTPUT)],
  ]);
}
