// A pickle of numpy arrays calls Python globals such as `numpy.dtype`. This file has JavaScript stand-ins for them.
import { numElements } from '@circlet/common';
import {
  type BytesOf,
  isArray,
  type PickleBytes,
  type PickleFunction,
  type PickleNames,
  type PickleObject,
  type PickleValue,
} from './values.ts';

/** This is a numpy array in a pickle. `data` only locates its bytes, and `build` is its `__setstate__`. */
export class PickledArray implements PickleObject {
  readonly kind = 'object';
  type: PickledType | null = null;
  shape: readonly number[] = [];
  data: PickleBytes | null = null;

  build(state: PickleValue, bytesOf: BytesOf): void {
    if (!isArray(state)) throw new Error('an array has no state');
    // numpy's state is (version, shape, dtype, is Fortran order, data).
    const [, shape, type, , data] = state;
    this.set(shape, type, bytesOf(data));
  }

  set(shape: PickleValue | undefined, type: PickleValue | undefined, data: PickleBytes | null): void {
    if (!(type instanceof PickledType) || data === null || !isArray(shape)) {
      throw new Error('an array is not numeric');
    }
    if (!shape.every((side) => typeof side === 'number' && side >= 0)) throw new Error('an array has no shape');
    this.type = type;
    this.shape = shape as number[];
    this.data = data;
  }

  get size(): number {
    return numElements(this.shape);
  }
}

/** This is a numpy dtype, such as `u1` or `b1`. */
class PickledType implements PickleObject {
  readonly kind = 'object';
  readonly code: string;

  constructor(code: string) {
    this.code = code;
  }

  build(state: PickleValue): void {
    if (!isArray(state)) throw new Error('a dtype has no state');
  }
}

const ndarray: PickleFunction = {
  kind: 'function',
  call: () => new PickledArray(),
};

const reconstruct: PickleFunction = {
  kind: 'function',
  call([type]) {
    if (type !== ndarray) throw new Error('it reconstructs something other than an array');
    return new PickledArray();
  },
};

const fromBuffer: PickleFunction = {
  kind: 'function',
  call([data, type, shape], bytesOf) {
    const array = new PickledArray();
    array.set(shape, type, bytesOf(data));
    return array;
  },
};

const dtype: PickleFunction = {
  kind: 'function',
  call([code]) {
    const name = typeof code === 'string' ? code : '';
    if (!/^[|<>=]?[a-zA-Z]\d{1,2}$/.test(name)) throw new Error('a dtype is invalid');
    return new PickledType(name.replace(/^[|<>=]/, ''));
  },
};

/** A numpy scalar becomes an array of one element, so that it is read like other arrays. */
const scalar: PickleFunction = {
  kind: 'function',
  call([type, data], bytesOf) {
    const array = new PickledArray();
    array.set([], type, bytesOf(data));
    return array;
  },
};

/** Protocol 2 of Python 3 writes bytes as text: `_codecs.encode(text, 'latin1')`. */
const encode: PickleFunction = {
  kind: 'function',
  call([text, encoding], bytesOf) {
    if (encoding !== 'latin1' && encoding !== 'latin-1') throw new Error('a string is not encoded as latin1');
    const bytes = bytesOf(text);
    if (bytes === null) throw new Error('a bytes value is not built from a string');
    return bytes;
  },
};

/** Maps the globals' names in numpy 1 and 2 to their stand-ins. */
export const NUMPY_NAMES: PickleNames = new Map<string, PickleFunction>([
  ['numpy.ndarray', ndarray],
  ['numpy.dtype', dtype],
  ['_codecs.encode', encode],
  ...['numpy.core', 'numpy._core'].flatMap((core): [string, PickleFunction][] => [
    [`${core}.multiarray._reconstruct`, reconstruct],
    [`${core}.multiarray.scalar`, scalar],
    [`${core}.numeric._frombuffer`, fromBuffer],
  ]),
]);
