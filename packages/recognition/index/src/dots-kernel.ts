// This file assembles a matrix-vector product in WebAssembly SIMD. `Code` is a list of instruction bytes for a stack
// machine, so operands come before their operator: `a + b` is [...localGet(a), ...localGet(b), I32_ADD].
import {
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
} from '@circlet/common/wasm';

/** The kernel multiplies this many floats at a time, so a row's length must be a multiple of it. */
export const FLOATS_PER_STEP = 16;
export const FLOAT_BYTES = 4;
const V128_BYTES = 16;

// These locals are byte pointers. ROW and OUTPUT start as the kernel's second and third arguments.
const [ROW, OUTPUT, QUERY] = [AT, 2, 3];
/** These locals are accumulators of four floats. Four hide the additions' latency, and V8 would spill more. */
const SUMS = [4, 5, 6, 7] as const;

const [I32_ADD, I32_LT_U, F32_ADD] = [0x6a, 0x49, 0x92];
const F32_STORE = [0x38, 2, 0];
const BEGIN_LOOP = [0x03, 0x40];
const REPEAT_IF_TRUE = [0x0d, 0, 0x0b]; // br_if 0, end
const F32X4_MUL = simd(0xe6);
const V128_ZERO = simd(0x0c, ...new Uint8Array(16));
const extractLane = (lane: number): Code => simd(0x1f, lane);

/** Returns the code of `dots(endByte, beginByte, outputByte)`, which stores each row's dot product with the query. */
export function dotsKernel(queryByte: number, rowBytes: number): Code {
  const clearSums = SUMS.flatMap((sum) => [...V128_ZERO, ...localSet(sum)]);
  const rewindQuery = [...i32Const(queryByte), ...localSet(QUERY)];
  const queryHasMore = [...localGet(QUERY), ...i32Const(queryByte + rowBytes), I32_LT_U];
  // `loop` repeats until ROW reaches `endByte`. Its own stride is 0, because the inner loop advances ROW.
  return loop(0, [
    ...clearSums,
    ...rewindQuery,
    ...BEGIN_LOOP,
    ...multiplyAndAccumulate(),
    ...advance(ROW, FLOAT_BYTES * FLOATS_PER_STEP),
    ...advance(QUERY, FLOAT_BYTES * FLOATS_PER_STEP),
    ...queryHasMore,
    ...REPEAT_IF_TRUE,
    ...storeTotal(),
    ...advance(OUTPUT, FLOAT_BYTES),
  ]);
}

/** Returns the code of `SUMS[i] += ROW[i] * QUERY[i]`, for the next four vectors of four floats. */
function multiplyAndAccumulate(): Code {
  return SUMS.flatMap((sum, i) => {
    const load = (pointer: number): Code => [...localGet(pointer), ...v128Load(V128_BYTES * i)];
    return [...load(ROW), ...load(QUERY), ...F32X4_MUL, ...localGet(sum), ...f32x4Add, ...localSet(sum)];
  });
}

/** Returns the code that adds all accumulators into the first, and stores the sum of its four lanes at OUTPUT. */
function storeTotal(): Code {
  const [first, ...others] = SUMS;
  const addOthers = others.flatMap((sum) => [...localGet(sum), ...f32x4Add]);
  const addOtherLanes = [1, 2, 3].flatMap((lane) => [...localGet(first), ...extractLane(lane), F32_ADD]);
  const total = [...localGet(first), ...addOthers, ...localTee(first), ...extractLane(0), ...addOtherLanes];
  return [...localGet(OUTPUT), ...total, ...F32_STORE];
}

/** Returns the code of `local += bytes`. */
export function advance(local: number, bytes: number): Code {
  return [...localGet(local), ...i32Const(bytes), I32_ADD, ...localSet(local)];
}
