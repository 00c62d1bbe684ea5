// This entry point exports the reader of Python pickle files to other packages. It is not part of the public API.
export { fileSource, memorySource } from './byte-source.ts';
export { readPickle } from './read-pickle.ts';
export {
  isArray,
  OpaqueObject,
  type PickleFunction,
  type PickleNames,
  type PickleObject,
  type PickleValue,
} from './values.ts';
