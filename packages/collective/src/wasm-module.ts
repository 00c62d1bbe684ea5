// This file assembles the WebAssembly SIMD kernels with which an all-reduce adds float32 values and rounds to bfloat16.
// In `floats += terms`, the accumulator is called the floats, and an array that is added to it is called a term.
import {
  assemble,
  AT,
  type Code,
  f32x4Add,
  i32Const,
  leb,
  localGet,
  localSet,
  localTee,
  loop,
  simd,
  v128Load,
} from '@circlet/common/wasm';

/** The floats in 64 KiB. `REDUCER_MODULE` has one such page for floats, and one for the terms added to them. */
export const PAGE_LENGTH = 16_384;

/**
 * The byte offsets of the two pages, which avoid multiples of 4 KiB. Large arrays begin 16 bytes after such a multiple,
 * and AMD's Zen 3 copies four times slower when the target is that little ahead of the source, modulo 4 KiB
 * (docs/contribute/design-notes.md#shared-memory-and-frames).
 */
export const FLOATS = 1_024;
export const TERMS: number = FLOATS + Float32Array.BYTES_PER_ELEMENT * PAGE_LENGTH;

/**
 * The exports of `REDUCER_MODULE`. Each function processes `bytes` bytes of floats, and may overwrite up to seven more
 * floats, which are scratch space. Packed terms are bfloat16 values in the first half of their page.
 */
export interface ReducerExports {
  /** floats ← floats + terms */
  add(bytes: number): void;
  /** floats ← terms + floats, where each word holds two bfloat16 values */
  addPairs(bytes: number): void;
  /** packed terms ← floats, rounded to nearest even; NaN keeps its sign and upper bits and becomes quiet */
  pack(bytes: number): void;
  /** floats ← packed terms */
  unpack(bytes: number): void;
  /** floats ← packed terms + floats */
  addPacked(bytes: number): void;
  readonly mem: { readonly buffer: ArrayBuffer };
}

/**
 * The exports of `sumModule`. Each function adds the bytes from offset `begin` to `end` of all terms in order, and overwrites the last
 * term with the sums. It rounds the range up to a multiple of SUM_BLOCK_BYTES.
 */
export interface SumExports {
  sumFloats(end: number, begin: number): void;
  /** Treats each word as two bfloat16 values, accumulates in float32 and rounds once, like `bfloat16PairReducer`. */
  sumPairs(end: number, begin: number): void;
  /** Keeps the largest term instead of the sum. NaN wins, as in `Math.max`. */
  maxFloats(end: number, begin: number): void;
  readonly mem: { readonly buffer: ArrayBuffer };
}

/** The name of a kernel that combines the ranks' values in shared memory. */
export type SumKernel = Exclude<keyof SumExports, 'mem'>;

export const SUM_BLOCK_BYTES = 64;

// Instructions have their names from the WebAssembly text format. `Code` is bytes for its stack machine, so operands
// precede their instruction. A vector has 16 bytes. The 3 and 4 below are log₂ of an alignment, which is only a hint.
const i32ShrU: Code = [0x76];
const v128Load16x4U = (offset: number): Code => simd(0x04, 3, ...leb(offset));
const v128Store = (offset: number): Code => simd(0x0b, 4, ...leb(offset));
const i32x4Splat = simd(0x11);
const f32x4Ne = simd(0x42);
const v128And = simd(0x4e);
const v128Or = simd(0x50);
const v128Andnot = simd(0x4f);
const i16x8NarrowI32x4U = simd(0x86);
const i32x4Shl = simd(0xab);
const i32x4ShrU = simd(0xad);
const i32x4Add = simd(0xae);
const f32x4Max = simd(0xe9);

/** `assemble` reserves the locals 0 to 3 for integers such as `AT`, the loop's byte offset. These hold vectors. */
const [WORDS, IS_NAN, ONE, BIAS, QUIET, HIGH_MASK, LOW_SUM, HIGH_SUM] = [4, 5, 6, 7, 8, 9, 10, 11];

/** Pushes AT / 2, the offset of the packed terms that belong to the floats at `AT`. */
const packedAt: Code = [...localGet(AT), ...i32Const(1), ...i32ShrU];

/** Loads four packed terms as floats. */
const unpacked = (offset: number): Code => [
  ...[...packedAt, ...v128Load16x4U(TERMS + offset / 2)],
  ...[...i32Const(16), ...i32x4Shl],
];

/** Loads the vector at `AT + offset`. */
const load = (offset: number): Code => [...localGet(AT), ...v128Load(offset)];

/** Rounds four floats to bfloat16 (to nearest, ties to even), which is left in the upper half of each 32-bit word. */
const roundToUpperHalf = (floats: Code): Code => [
  ...[...floats, ...localTee(WORDS)],
  // increment = ((word >>> 16) & 1) + BIAS, which carries into the upper half exactly when the value must round up
  ...[...localGet(WORDS), ...i32Const(16), ...i32x4ShrU, ...localGet(ONE), ...v128And, ...localGet(BIAS), ...i32x4Add],
  // word += isNaN ? 0 : increment, because rounding could turn a NaN into infinity
  ...[...localGet(WORDS), ...localGet(WORDS), ...f32x4Ne, ...localTee(IS_NAN), ...v128Andnot, ...i32x4Add],
  // word |= isNaN ? QUIET : 0
  ...[...localGet(IS_NAN), ...localGet(QUIET), ...v128And, ...v128Or],
];
const roundToLowerHalf = (floats: Code): Code => [...roundToUpperHalf(floats), ...i32Const(16), ...i32x4ShrU];

/** Returns a loop that stores `value(offset)` at `target + AT + offset`, for `stepBytes` in each iteration. */
function storeLoop(target: number, stepBytes: number, value: (offset: number) => Code): Code {
  const offsets = Array.from({ length: stepBytes / 16 }, (_, index) => 16 * index);
  const stores = offsets.flatMap((offset) => [...localGet(AT), ...value(offset), ...v128Store(target + offset)]);
  return loop(stepBytes, stores);
}

const fillLocal = (local: number, value: number): Code => [...i32Const(value), ...i32x4Splat, ...localSet(local)];

const setConstants: Code = [
  ...fillLocal(ONE, 1),
  ...fillLocal(BIAS, 0x7fff),
  ...fillLocal(QUIET, 0x400000),
  // The mask 0xffff0000 needs a shift, because `i32Const` cannot encode a negative int32.
  ...[...i32Const(0xffff), ...i32x4Splat, ...i32Const(16), ...i32x4Shl, ...localSet(HIGH_MASK)],
];

const packEight: Code = [
  ...[...packedAt, ...roundToLowerHalf(load(FLOATS)), ...roundToLowerHalf(load(FLOATS + 16))],
  ...[...i16x8NarrowI32x4U, ...v128Store(TERMS)],
];

const accumulate = (sum: number, value: Code, isFirst: boolean): Code => [
  ...(isFirst ? value : [...localGet(sum), ...value, ...f32x4Add]),
  ...localSet(sum),
];

// A bfloat16 is the upper half of a float32, so a word's low value is `word << 16` and its high `word & HIGH_MASK`.
const pairSum = (terms: readonly number[], offset: number): Code => [
  ...terms.flatMap((term, index) => [
    ...[...load(term + offset), ...localSet(WORDS)],
    ...accumulate(LOW_SUM, [...localGet(WORDS), ...i32Const(16), ...i32x4Shl], index === 0),
    ...accumulate(HIGH_SUM, [...localGet(WORDS), ...localGet(HIGH_MASK), ...v128And], index === 0),
  ]),
  ...roundToLowerHalf(localGet(LOW_SUM)),
  ...[...roundToUpperHalf(localGet(HIGH_SUM)), ...localGet(HIGH_MASK), ...v128And, ...v128Or],
];

/** The kernels of `wasmReducer`. Its two pages of values start at byte FLOATS, so they reach into a third page. */
export const REDUCER_MODULE: Uint8Array = assemble(/* numPages */ 3, {
  add: storeLoop(FLOATS, 32, (offset) => [...load(FLOATS + offset), ...load(TERMS + offset), ...f32x4Add]),
  addPairs: [...setConstants, ...storeLoop(FLOATS, 32, (offset) => pairSum([TERMS, FLOATS], offset))],
  pack: [...setConstants, ...loop(32, packEight)],
  unpack: storeLoop(FLOATS, 32, unpacked),
  addPacked: storeLoop(FLOATS, 32, (offset) => [...unpacked(offset), ...load(FLOATS + offset), ...f32x4Add]),
});

/**
 * Returns the kernels of the shared-memory all-reduce, which add all terms in registers in one pass.
 *
 * @param terms - The byte offset of each term in the module's memory.
 */
export function sumModule(terms: readonly number[], numPages: number): Uint8Array {
  const combined = (instruction: Code, offset: number): Code =>
    terms.flatMap((term, index) => [...load(term + offset), ...(index === 0 ? [] : instruction)]);
  const target = terms.at(-1) ?? 0;
  return assemble(numPages, {
    sumFloats: storeLoop(target, SUM_BLOCK_BYTES, (offset) => combined(f32x4Add, offset)),
    maxFloats: storeLoop(target, SUM_BLOCK_BYTES, (offset) => combined(f32x4Max, offset)),
    sumPairs: [...setConstants, ...storeLoop(target, SUM_BLOCK_BYTES, (offset) => pairSum(terms, offset))],
  });
}
