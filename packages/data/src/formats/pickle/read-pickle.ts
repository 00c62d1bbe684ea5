// A pickle is a program for a stack machine, and this file interprets it. The list [1, 2] is written as
// EMPTY_LIST, MARK, BININT1 1, BININT1 2, APPENDS, STOP, where APPENDS pops everything since the MARK into the list.
// Bytes values, such as images, are not copied. They become `PickleBytes`, an offset and a length in the file.
import { readable } from '@circlet/common';
import { isInstance } from '@circlet/common/internal/realms';
import { MAX_PICKLE_STEPS, MAX_PICKLE_TEXT_BYTES } from '../../limits.ts';
import type { ByteSource } from './byte-source.ts';
import {
  type BytesOf,
  isArray,
  isFunction,
  isObject,
  OpaqueObject,
  PickleBytes,
  type PickleNames,
  type PickleValue,
} from './values.ts';

export interface ReadPickleOptions {
  /** The pickle may refer to these globals. */
  readonly names: PickleNames;
  /** With `opaque`, a name outside `names` becomes an inert `OpaqueObject`. Default: `refuse`. */
  readonly unknownNames?: 'refuse' | 'opaque';
  /** Resolves a persistent ID, like Python's `persistent_load`. PyTorch uses these for storages. By default they are an error. */
  readonly load?: (id: PickleValue) => PickleValue;
  /** The byte offset at which the pickle starts. Default: 0. */
  readonly offset?: number;
}

export interface ReadPickle {
  readonly value: PickleValue;
  readonly bytesOf: BytesOf;
  /** This is the offset after the pickle's last byte. PyTorch's legacy files are several pickles in a row. */
  readonly end: number;
}

/**
 * Parses a pickle of protocol 1 to 5 as plain data, without executing anything. It supports the opcodes that data files
 * need, and only the globals that the caller passes (see `unknownNames`). Source: CPython Lib/pickletools.py.
 *
 * @throws Error that names the fault and its byte offset
 */
export function readPickle(source: ByteSource, options: ReadPickleOptions): ReadPickle {
  const texts = new Map<string, PickleBytes>();
  const machine: Machine = {
    source,
    options,
    at: options.offset ?? 0,
    stack: [],
    marks: [],
    memo: [],
    texts,
    bytesOf(value) {
      if (value instanceof PickleBytes) return value;
      return typeof value === 'string' ? (texts.get(value) ?? null) : null;
    },
  };
  for (let steps = 0; ; steps++) {
    const begin = machine.at;
    try {
      if (steps >= MAX_PICKLE_STEPS) throw new Error(`it does not end within ${MAX_PICKLE_STEPS} steps`);
      const code = u8(machine);
      if (code === 0x2e /* STOP */) return { value: pop(machine), bytesOf: machine.bytesOf, end: machine.at };
      const handler = OPCODES[code];
      if (handler === undefined) throw new Error(`opcode ${code.toString(16).padStart(2, '0')} is not supported`);
      handler(machine);
    } catch (cause) {
      throw new Error(`at byte ${begin}: ${(cause as Error).message}`, { cause });
    }
  }
}

interface Machine {
  readonly source: ByteSource;
  readonly options: ReadPickleOptions;
  at: number;
  stack: PickleValue[];
  /** Each open MARK has saved the previous stack here. */
  readonly marks: PickleValue[][];
  readonly memo: PickleValue[];
  /** A string may really be binary data, so this keeps the location of each one for `bytesOf`. */
  readonly texts: Map<string, PickleBytes>;
  readonly bytesOf: BytesOf;
}

type Handler = (machine: Machine) => void;

/** This maps each opcode's byte to its action on the stack. The comments use the opcode names of `pickletools`. */
const OPCODES: Readonly<Record<number, Handler>> = {
  /* PROTO */ 0x80: (m) => {
    const protocol = u8(m);
    if (protocol > 5) throw new Error(`protocol ${protocol}, expected at most 5`);
  },
  /* FRAME */ 0x95: (m) => void u64(m), // FRAME is only a buffering hint.
  /* MARK */ 0x28: (m) => {
    m.marks.push(m.stack);
    m.stack = [];
  },
  /* POP */ 0x30: (m) => void pop(m),
  /* POP_MARK */ 0x31: (m) => void popMark(m),
  /* DUP */ 0x32: (m) => push(m, top(m)),

  /* NONE */ 0x4e: (m) => push(m, null),
  /* NEWTRUE */ 0x88: (m) => push(m, true),
  /* NEWFALSE */ 0x89: (m) => push(m, false),
  /* INT */ 0x49: (m) => push(m, textInteger(line(m))),
  /* BININT */ 0x4a: (m) => push(m, take(m, 4).readInt32LE()),
  /* BININT1 */ 0x4b: (m) => push(m, u8(m)),
  /* BININT2 */ 0x4d: (m) => push(m, take(m, 2).readUInt16LE()),
  /* LONG1 */ 0x8a: (m) => push(m, littleEndian(take(m, u8(m)))),
  /* LONG4 */ 0x8b: (m) => push(m, locateBytes(m, signedLength(m))), // Such a huge integer stays undecoded.
  /* BINFLOAT */ 0x47: (m) => push(m, take(m, 8).readDoubleBE()),

  /* SHORT_BINSTRING */ 0x55: (m) => push(m, python2String(m, u8(m))),
  /* BINSTRING */ 0x54: (m) => push(m, locateBytes(m, signedLength(m))),
  /* SHORT_BINBYTES */ 0x43: (m) => push(m, locateBytes(m, u8(m))),
  /* BINBYTES */ 0x42: (m) => push(m, locateBytes(m, u32(m))),
  /* BINBYTES8 */ 0x8e: (m) => push(m, locateBytes(m, u64(m))),
  /* BYTEARRAY8 */ 0x96: (m) => push(m, locateBytes(m, u64(m))),
  /* SHORT_BINUNICODE */ 0x8c: (m) => push(m, text(m, u8(m))),
  /* BINUNICODE */ 0x58: (m) => push(m, text(m, u32(m))),
  /* BINUNICODE8 */ 0x8d: (m) => push(m, text(m, u64(m))),

  /* EMPTY_LIST */ 0x5d: (m) => push(m, []),
  /* EMPTY_TUPLE */ 0x29: (m) => push(m, []),
  /* EMPTY_DICT */ 0x7d: (m) => push(m, new Map()),
  /* TUPLE */ 0x74: (m) => push(m, popMark(m)),
  /* TUPLE1 */ 0x85: (m) => push(m, popMany(m, 1)),
  /* TUPLE2 */ 0x86: (m) => push(m, popMany(m, 2)),
  /* TUPLE3 */ 0x87: (m) => push(m, popMany(m, 3)),
  /* APPEND */ 0x61: (m) => append(m, [pop(m)]),
  /* APPENDS */ 0x65: (m) => append(m, popMark(m)),
  // Sets are read as lists.
  /* EMPTY_SET */ 0x8f: (m) => push(m, []),
  /* ADDITEMS */ 0x90: (m) => append(m, popMark(m)),
  /* FROZENSET */ 0x91: (m) => push(m, popMark(m)),

  /* SETITEM */ 0x73: (m) => {
    const [key, value] = popMany(m, 2);
    mapOnTop(m).set(key as PickleValue, value as PickleValue);
  },
  /* SETITEMS */ 0x75: (m) => {
    const values = popMark(m);
    if (values.length % 2 === 1) throw new Error('a dictionary key has no value');
    const map = mapOnTop(m);
    for (let i = 0; i < values.length; i += 2) map.set(values[i] as PickleValue, values[i + 1] as PickleValue);
  },

  // These write and read the memo, through which a pickle refers to earlier values.
  /* BINPUT */ 0x71: (m) => memoPut(m, u8(m)),
  /* LONG_BINPUT */ 0x72: (m) => memoPut(m, u32(m)),
  /* MEMOIZE */ 0x94: (m) => memoPut(m, m.memo.length),
  /* BINGET */ 0x68: (m) => push(m, memoGet(m, u8(m))),
  /* LONG_BINGET */ 0x6a: (m) => push(m, memoGet(m, u32(m))),

  /* GLOBAL */ 0x63: (m) => push(m, findGlobal(m, /* module */ line(m), /* name */ line(m))),
  /* STACK_GLOBAL */ 0x93: (m) => {
    const [module, name] = popMany(m, 2);
    push(m, findGlobal(m, module as PickleValue, name as PickleValue));
  },
  /* REDUCE */ 0x52: call,
  /* NEWOBJ */ 0x81: call,
  /* NEWOBJ_EX */ 0x92: (m) => {
    pop(m); // The keyword arguments are ignored.
    call(m);
  },
  /* OBJ */ 0x6f: (m) => {
    const [callee = null, ...args] = popMark(m); // The callee is an old-style class of Python 2.
    m.stack.push(callee, args);
    call(m);
  },
  /* BUILD */ 0x62: (m) => {
    const state = pop(m);
    const object = top(m);
    if (!isObject(object)) throw new Error('it sets the state of a value that is not an object');
    object.build(state, m.bytesOf);
  },
  /* BINPERSID */ 0x51: (m) => {
    if (m.options.load === undefined) throw new Error('it refers to something outside of it');
    push(m, m.options.load(pop(m)));
  },
};

function call(m: Machine): void {
  const [callee, args] = popMany(m, 2);
  if (callee instanceof OpaqueObject) return push(m, new OpaqueObject(callee.className));
  if (!isFunction(callee) || !isArray(args)) throw new Error('it calls a value that is not a function');
  push(m, callee.call(args, m.bytesOf));
}

function findGlobal(m: Machine, module: PickleValue, name: PickleValue): PickleValue {
  const full = `${typeof module === 'string' ? module : '?'}.${typeof name === 'string' ? name : '?'}`;
  const known = m.options.names.get(full);
  if (known !== undefined) return known;
  const safeName = readable(full, 100);
  if (m.options.unknownNames !== 'opaque') throw new Error(`it names ${safeName}, which is not supported`);
  return new OpaqueObject(safeName);
}

function take(m: Machine, length: number): Buffer {
  const taken = m.source.at(m.at, length);
  m.at += length;
  return taken;
}

function u8(m: Machine): number {
  return take(m, 1)[0] as number;
}

function u32(m: Machine): number {
  return take(m, 4).readUInt32LE();
}

function signedLength(m: Machine): number {
  const length = take(m, 4).readInt32LE();
  if (length < 0) throw new Error(`a length of ${length}`);
  return length;
}

function u64(m: Machine): number {
  const value = take(m, 8).readBigUInt64LE();
  if (value > BigInt(m.source.length)) throw new Error(`a length of ${value} in ${m.source.length} bytes`);
  return Number(value);
}

function skip(m: Machine, length: number): number {
  const offset = m.at;
  if (offset + length > m.source.length) throw new Error(`${length} bytes in a file that ends at ${m.source.length}`);
  m.at += length;
  return offset;
}

function locateBytes(m: Machine, length: number): PickleBytes {
  return new PickleBytes(skip(m, length), length);
}

function text(m: Machine, length: number): PickleValue {
  const location = new PickleBytes(m.at, length, /* isLatin1Text */ true);
  // Such a long string can only be bytes that were written as text, so it stays in the file.
  if (length > MAX_PICKLE_TEXT_BYTES) {
    skip(m, length);
    return location;
  }
  const found = take(m, length).toString('utf8');
  m.texts.set(found, location);
  return found;
}

/** Python 2 writes text and bytes alike. Decoding as Latin-1 maps each byte to one character, which loses nothing in either case. */
function python2String(m: Machine, length: number): string {
  const location = new PickleBytes(m.at, length);
  const found = take(m, length).toString('latin1');
  m.texts.set(found, location);
  return found;
}

function line(m: Machine): string {
  for (let length = 1; length <= 256; length++) {
    const candidate = m.source.at(m.at, length);
    if (candidate[length - 1] === 0x0a) {
      const found = candidate.toString('utf8', 0, length - 1);
      m.at += length;
      return found;
    }
  }
  throw new Error('a name of more than 255 bytes');
}

/** Protocols 0 and 1 write True as 01 and False as 00. */
function textInteger(digits: string): boolean | number {
  if (digits === '00' || digits === '01') return digits === '01';
  const value = Number(digits);
  if (!/^-?\d{1,16}$/.test(digits) || !Number.isSafeInteger(value)) throw new Error('an integer is malformed');
  return value;
}

function littleEndian(digits: Buffer): number | bigint {
  const hex = Buffer.from(digits).reverse().toString('hex');
  const value = digits.length === 0 ? 0n : BigInt.asIntN(8 * digits.length, BigInt(`0x${hex}`));
  return value >= Number.MIN_SAFE_INTEGER && value <= Number.MAX_SAFE_INTEGER ? Number(value) : value;
}

/** The argument is evaluated before `m.stack` is read, which matters because `popMark` replaces the stack. */
function push(m: Machine, value: PickleValue): void {
  m.stack.push(value);
}

function pop(m: Machine): PickleValue {
  if (m.stack.length === 0) throw new Error('it pops from an empty stack');
  return m.stack.pop() as PickleValue;
}

function popMany(m: Machine, count: number): PickleValue[] {
  if (m.stack.length < count) throw new Error('it pops from an empty stack');
  return m.stack.splice(m.stack.length - count, count);
}

function top(m: Machine): PickleValue {
  if (m.stack.length === 0) throw new Error('it reads from an empty stack');
  return m.stack.at(-1) as PickleValue;
}

function popMark(m: Machine): PickleValue[] {
  const below = m.marks.pop();
  if (below === undefined) throw new Error('a mark is missing');
  const values = m.stack;
  m.stack = below;
  return values;
}

function append(m: Machine, values: readonly PickleValue[]): void {
  const list = top(m);
  if (list instanceof OpaqueObject) return;
  if (!isArray(list)) throw new Error('it appends to a value that is not a list');
  for (const value of values) list.push(value);
}

function mapOnTop(m: Machine): Map<PickleValue, PickleValue> {
  const map = top(m);
  if (!isInstance(map, Map)) throw new Error('it sets an item of a value that is not a dictionary');
  return map;
}

/** Memo indices are nearly consecutive. A much larger one is rejected, because it would create a huge sparse array. */
function memoPut(m: Machine, slot: number): void {
  if (slot > m.memo.length + 1024)
    throw new Error(`it writes memo index ${slot}, but the memo has ${m.memo.length} entries`);
  m.memo[slot] = top(m);
}

function memoGet(m: Machine, slot: number): PickleValue {
  const value = m.memo[slot];
  if (value === undefined) throw new Error(`it reads the unset memo index ${slot}`);
  return value;
}
