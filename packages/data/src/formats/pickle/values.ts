/**
 * This is a pickled value as plain data. Lists and tuples both become arrays. A short Python 2 `str` becomes a string,
 * and `BytesOf` locates its bytes.
 */
export type PickleValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | PickleBytes
  | PickleFunction
  | PickleObject
  | PickleValue[]
  | Map<PickleValue, PickleValue>;

/** This locates a bytes value in the source, without reading it. */
export class PickleBytes {
  readonly offset: number;
  /** This is the stored length in the source. */
  readonly length: number;
  /** Whether each byte is stored as a character from U+0000 to U+00FF in UTF-8, as Python 3 does with protocol 2. */
  readonly isLatin1Text: boolean;

  constructor(offset: number, length: number, isLatin1Text = false) {
    this.offset = offset;
    this.length = length;
    this.isLatin1Text = isLatin1Text;
  }
}

/** Locates the bytes of a bytes or string value. Returns null for other values. */
export type BytesOf = (value: PickleValue | undefined) => PickleBytes | null;

/**
 * This is the JavaScript stand-in for a Python global that a pickle may call. The caller of `readPickle` passes a table
 * of them, and no Python code is ever run.
 */
export interface PickleFunction {
  readonly kind: 'function';
  /** @throws Error if the arguments are invalid */
  call(args: readonly PickleValue[], bytesOf: BytesOf): PickleValue;
}

/** This is an object that a `PickleFunction` created. The BUILD opcode sets its state. */
export interface PickleObject {
  readonly kind: 'object';
  /** Sets the state, like `__setstate__`. @throws Error if the state is invalid */
  build(state: PickleValue, bytesOf: BytesOf): void;
}

/**
 * Stands in for a class or function that the reader does not know, and for whatever the pickle makes with it. It only records what it
 * is given: dictionary items as its own entries, and the state. Arguments and list items are dropped.
 */
export class OpaqueObject extends Map<PickleValue, PickleValue> implements PickleObject {
  readonly kind = 'object';
  /** The module and name of the class or function, such as `argparse.Namespace`. */
  readonly className: string;
  /** For most classes this is the instance's `__dict__`. */
  state: PickleValue = null;

  constructor(className: string) {
    super();
    this.className = className;
  }

  build(state: PickleValue): void {
    this.state = state;
  }
}

/** The keys are qualified names such as `numpy.dtype`. */
export type PickleNames = ReadonlyMap<string, PickleFunction>;

export function isArray(value: PickleValue | undefined): value is PickleValue[] {
  return Array.isArray(value);
}

export function isFunction(value: PickleValue | undefined): value is PickleFunction {
  return typeof value === 'object' && value !== null && 'kind' in value && value.kind === 'function';
}

export function isObject(value: PickleValue | undefined): value is PickleObject {
  return typeof value === 'object' && value !== null && 'kind' in value && value.kind === 'object';
}
