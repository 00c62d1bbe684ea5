// Exact search over vectors in memory, like faiss's IndexFlatIP. The vectors live in WebAssembly memories, where a SIMD
// kernel reads them without a copy.
import { assemble, wasm, WASM_PAGE_BYTES } from '@circlet/common/wasm';
import { dotsKernel, FLOAT_BYTES, FLOATS_PER_STEP } from './dots-kernel.ts';
import { IndexUnavailableError } from './errors.ts';

/** Memory grows by blocks of this size. The system commits a block's pages only as rows fill them. */
const BLOCK_BYTES = 2 ** 26;
/** A block is searched in tiles of this size. All queries visit a tile while it is in the L2 cache. */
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
  /** Writes the dot products of the query with the rows from `beginByte` to `endByte`, starting at `outputByte`. */
  readonly dots: (endByte: number, beginByte: number, outputByte: number) => void;
}

export function requireWasm(): NonNullable<typeof wasm> {
  if (wasm === undefined) throw new IndexUnavailableError('Searching needs WebAssembly. Run Node without --jitless.');
  return wasm;
}

export function flatSearch(dimension: number, blockBytes: number = BLOCK_BYTES): FlatSearch {
  const { Module, Instance } = requireWasm();
  // Each vector is one row, padded with zeros to `width` floats.
  const width = FLOATS_PER_STEP * Math.ceil(dimension / FLOATS_PER_STEP);
  const rowBytes = FLOAT_BYTES * width;
  const rowsPerBlock = Math.ceil(blockBytes / rowBytes);
  const rowsPerTile = Math.ceil(TILE_BYTES / rowBytes);
  // These are offsets into a block's `floats`.
  const queryAt = rowsPerBlock * width;
  const outputAt = queryAt + width;
  const numPages = Math.ceil((FLOAT_BYTES * (outputAt + rowsPerTile)) / WASM_PAGE_BYTES);
  const kernel = new Module(assemble(numPages, { dots: dotsKernel(FLOAT_BYTES * queryAt, rowBytes) }));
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
            dots(rowBytes * end, rowBytes * begin, FLOAT_BYTES * outputAt);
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

/** Adds a tile's candidates. They are pruned to the best `k` only once there are twice as many, to sort less often. */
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
