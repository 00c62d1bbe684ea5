import { wasm } from '@circlet/common/wasm';
import { type Reducer, scalarReducer } from './reducer.ts';
import { FLOATS, PAGE_LENGTH, REDUCER_MODULE, type ReducerExports, TERMS } from './wasm-module.ts';

/**
 * Returns an all-reduce's add and bfloat16 kernels in WebAssembly, or null without SIMD. Arrays are copied, a page at a
 * time, into two buffers of the module. `add` adds `terms` to `floats`, `pack` rounds `floats` to bfloat16 in
 * `packedTerms`, and `unpack` converts back. Each kernel takes the size of the float32 values in bytes.
 */
function wasmReducer(): Reducer | null {
  if (wasm?.validate(REDUCER_MODULE) !== true) return null;
  const { add, addPairs, pack, unpack, addPacked, mem } = new wasm.Instance(new wasm.Module(REDUCER_MODULE))
    .exports as ReducerExports;
  const floats = new Float32Array(mem.buffer, FLOATS, PAGE_LENGTH);
  const terms = new Float32Array(mem.buffer, TERMS, PAGE_LENGTH);
  const packedTerms = new Uint16Array(mem.buffer, TERMS, PAGE_LENGTH);
  return {
    name: 'wasm-simd',
    add(target, first, ...others) {
      if (first === undefined) return;
      forEachPage(target.length, (begin, end) => {
        floats.set(first.subarray(begin, end));
        for (const values of [...others, target]) {
          terms.set(values.subarray(begin, end));
          add(4 * (end - begin));
        }
        target.set(floats.subarray(0, end - begin), begin);
      });
    },
    addPairs(target, source) {
      forEachPage(target.length, (begin, end) => {
        terms.set(source.subarray(begin, end));
        floats.set(target.subarray(begin, end));
        addPairs(4 * (end - begin));
        target.set(floats.subarray(0, end - begin), begin);
      });
    },
    pack(packed, values) {
      forEachPage(values.length, (begin, end) => {
        floats.set(values.subarray(begin, end));
        pack(4 * (end - begin));
        packed.set(packedTerms.subarray(0, end - begin), begin);
      });
    },
    unpack(target, packed) {
      forEachPage(target.length, (begin, end) => {
        packedTerms.set(packed.subarray(begin, end));
        unpack(4 * (end - begin));
        target.set(floats.subarray(0, end - begin), begin);
      });
    },
    addPacked(target, packed) {
      forEachPage(target.length, (begin, end) => {
        packedTerms.set(packed.subarray(begin, end));
        floats.set(target.subarray(begin, end));
        addPacked(4 * (end - begin));
        target.set(floats.subarray(0, end - begin), begin);
      });
    },
    addAndPack(sums, packed, values) {
      forEachPage(values.length, (begin, end) => {
        packedTerms.set(packed.subarray(begin, end));
        floats.set(values.subarray(begin, end));
        addPacked(4 * (end - begin));
        pack(4 * (end - begin));
        sums.set(packedTerms.subarray(0, end - begin), begin);
      });
    },
    roundAndPack(packed, values) {
      forEachPage(values.length, (begin, end) => {
        floats.set(values.subarray(begin, end));
        pack(4 * (end - begin));
        unpack(4 * (end - begin));
        packed.set(packedTerms.subarray(0, end - begin), begin);
        values.set(floats.subarray(0, end - begin), begin);
      });
    },
  };
}

function forEachPage(length: number, work: (begin: number, end: number) => void): void {
  for (let begin = 0; begin < length; begin += PAGE_LENGTH) work(begin, Math.min(begin + PAGE_LENGTH, length));
}

/** Returns the WebAssembly SIMD reducer, or without SIMD the plain JavaScript one. Both give the same bits. */
export function defaultReducer(): Reducer {
  return wasmReducer() ?? scalarReducer;
}
