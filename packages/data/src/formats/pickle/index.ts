// This subpath serves other packages that read pickles. The public API is the package's index.ts.
export { fileSource, memorySource } from './byte-source.ts';
export { NUMPY_NAMES } from './numpy-names.ts';
export { readPickle, type ReadPickle, type ReadPickleOptions } from './read-pickle.ts';
export {
  isArray,
  OpaqueObject,
  PickleBytes,
  type PickleFunction,
  type PickleNames,
  type PickleObject,
  type PickleValue,
} from './values.ts';
