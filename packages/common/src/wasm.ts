// This file assembles small WebAssembly SIMD kernels.

export const WASM_PAGE_BYTES = 65_536;

/** The part of the WebAssembly namespace that is used. `node --jitless` lacks it, and so do the types without the DOM's. */
interface WebAssemblyNamespace {
  validate(bytes: Uint8Array): boolean;
  Module: new (bytes: Uint8Array) => object;
  Memory: new (pages: { initial: number }) => { readonly buffer: ArrayBuffer; grow(numPages: number): number };
  Instance: new (module: object, imports?: object) => { exports: unknown };
}

export const wasm: WebAssemblyNamespace | undefined = (globalThis as { WebAssembly?: WebAssemblyNamespace })
  .WebAssembly;

export type Code = readonly number[];

// Instructions have their names from the WebAssembly text format. The 4 in a load hints at an alignment of 2⁴ bytes.
export const localGet = (local: number): Code => [0x20, local];
export const localSet = (local: number): Code => [0x21, local];
export const localTee = (local: number): Code => [0x22, local];
export const i32Const = (value: number): Code => [0x41, ...signedLeb(value)];
export const simd = (opcode: number, ...immediates: Code): Code => [0xfd, ...leb(opcode), ...immediates];
export const v128Load = (offset: number): Code => simd(0x00, 4, ...leb(offset));
export const f32x4Add: Code = simd(0xe4);

// Every function has four i32 arguments (the locals 0 to 3), and the locals 4 to 11 of type v128.
/** This local holds the byte offset at which a `loop` stops. */
const LIMIT = 0;
/** This local holds the loop's current byte offset. */
export const AT = 1;
const LOCALS: Code = [1, 8, 0x7b]; // This declares one group of eight v128 locals.

// These codes are from the WebAssembly binary format.
const SECTION = { type: 1, function: 3, memory: 5, export: 7, code: 10 };
const EXPORT_KIND = { function: 0, memory: 2 };
const END_OPCODE = 0x0b;

/**
 * Returns a WebAssembly module that exports these functions and its memory, `mem`. Each function is one short loop, so assembling
 * them here saves a toolchain.
 */
export function assemble(numPages: number, functions: Readonly<Record<string, Code>>): Uint8Array {
  const bodies = Object.values(functions).map((code) => sized([...LOCALS, ...code, END_OPCODE]));
  const types = bodies.map(() => [0]);
  const functionExports = Object.keys(functions).map((name, index) => exported(name, EXPORT_KIND.function, index));
  return Uint8Array.from([
    ...[0x00, 0x61, 0x73, 0x6d, 0x01, 0x00, 0x00, 0x00], // magic, version
    // All functions have type 0, which is (i32, i32, i32, i32) → (). An omitted argument is 0.
    ...section(SECTION.type, [[0x60, 4, 0x7f, 0x7f, 0x7f, 0x7f, 0]]),
    ...section(SECTION.function, types),
    // The memory has a maximum, because V8 reserves addresses for all that it could grow to.
    ...section(SECTION.memory, [[1, ...leb(numPages), ...leb(numPages)]]),
    ...section(SECTION.export, [...functionExports, exported('mem', EXPORT_KIND.memory, 0)]),
    ...section(SECTION.code, bodies),
  ]);
}

/** Returns `do { code; AT += stepBytes } while (AT < LIMIT)`. */
export function loop(stepBytes: number, code: Code): Code {
  const [LOOP, NO_RESULT, BR_IF, I32_ADD, I32_LT_U] = [0x03, 0x40, 0x0d, 0x6a, 0x49];
  const advance = [...localGet(AT), ...i32Const(stepBytes), I32_ADD, ...localTee(AT)];
  const repeatIfBelowLimit = [...localGet(LIMIT), I32_LT_U, BR_IF, 0];
  return [LOOP, NO_RESULT, ...code, ...advance, ...repeatIfBelowLimit, END_OPCODE];
}

function exported(name: string, kind: number, index: number): Code {
  return [...sized([...Buffer.from(name)]), kind, index];
}

function section(id: number, entries: readonly Code[]): Code {
  return [id, ...sized([...leb(entries.length), ...entries.flat()])];
}

function sized(code: Code): Code {
  return [...leb(code.length), ...code];
}

/** Encodes a non-negative integer in LEB128. */
export function leb(value: number): Code {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...leb(value >>> 7)];
}

/** Encodes a non-negative integer in signed LEB128, where bit 6 of the last byte is the sign. */
function signedLeb(value: number): Code {
  return value < 0x40 ? [value] : [(value & 0x7f) | 0x80, ...signedLeb(value >>> 7)];
}
