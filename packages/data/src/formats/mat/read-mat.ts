import { readWholeFile } from '../../core/whole-file.ts';
import { FormatError, FormatUnsupportedError } from '../../errors.ts';
import { MAX_MAT_BYTES, MAX_MAT_DEPTH } from '../../limits.ts';
import { type Element, elementsOf, MI_MATRIX, numbersOf, textOf } from './elements.ts';

/** This is a MATLAB array in column-major order. Unsupported classes, such as sparse arrays and objects, are `other`. */
export type MatValue =
  | { readonly kind: 'numbers'; readonly values: Float64Array }
  | { readonly kind: 'text'; readonly text: string }
  | { readonly kind: 'cells'; readonly values: readonly MatValue[] }
  | { readonly kind: 'structs'; readonly values: readonly ReadonlyMap<string, MatValue>[] }
  | { readonly kind: 'other' };

const FORMAT = 'a MATLAB 5 file';
const HEADER_BYTES = 128;

/** These are the codes of MATLAB's array classes. */
const CELL = 1;
const STRUCT = 2;
const CHAR = 4;
const FIRST_NUMERIC = 6;
const LAST_NUMERIC = 15;

/**
 * Reads the variables of a MATLAB 5 file (`save -v7` or older), like `scipy.io.loadmat`.
 * @throws FormatError, FormatUnsupportedError (version 7.3, which is HDF5), DataMissingError, DataUnreadableError
 */
export function readMat(path: string): Map<string, MatValue> {
  const bytes = readWholeFile(path, FORMAT, MAX_MAT_BYTES);
  if (bytes.toString('latin1', 0, 10) === 'MATLAB 7.3' || bytes.toString('latin1', 512, 516) === '\x89HDF') {
    throw new FormatUnsupportedError(path, 'a MATLAB 7.3 file (HDF5)', 'save it with -v7, or extract its images');
  }
  if (bytes.length < HEADER_BYTES || bytes.toString('latin1', 126, 128) !== 'IM') {
    throw new FormatError(path, FORMAT, 'its header is not that of a little-endian MATLAB 5 file');
  }
  const variables = new Map<string, MatValue>();
  try {
    for (const element of elementsOf(bytes.subarray(HEADER_BYTES))) {
      const { name, value } = parseMatrix(element, 0);
      variables.set(name, value);
    }
  } catch (cause) {
    throw new FormatError(path, FORMAT, (cause as Error).message, { cause });
  }
  return variables;
}

function parseMatrix(element: Element, depth: number): { readonly name: string; readonly value: MatValue } {
  if (element.type !== MI_MATRIX) throw new Error(`expected an array, got an element of type ${element.type}`);
  if (depth > MAX_MAT_DEPTH) throw new Error(`arrays lie more than ${MAX_MAT_DEPTH} deep within each other`);
  // An empty cell of a cell array has no data.
  if (element.data.length === 0) return { name: '', value: { kind: 'numbers', values: new Float64Array() } };
  const parts = elementsOf(element.data);
  const next = (): Element => {
    const part = parts.next();
    if (part.done === true) throw new Error('an array ends before its last part');
    return part.value;
  };
  // An array's parts are its flags (with the class in the low byte), its shape, its name, and then its contents.
  const arrayClass = (numbersOf(next())[0] ?? 0) & 0xff;
  const size = numbersOf(next()).reduce((product, side) => product * side, 1);
  const name = textOf(next());
  // An element takes at least 8 bytes, so a larger count means a corrupt file.
  const assertFits = (elements: number): void => {
    if (!(elements <= element.data.length / 8))
      throw new Error(`an array of ${elements} arrays in ${element.data.length} bytes`);
  };
  const readArrays = (count: number): MatValue[] => {
    assertFits(count);
    return Array.from({ length: count }, () => parseMatrix(next(), depth + 1).value);
  };
  if (arrayClass === CELL) return { name, value: { kind: 'cells', values: readArrays(size) } };
  if (arrayClass === STRUCT) {
    const bytesPerName = numbersOf(next())[0] ?? 0;
    const fields = fieldNames(bytesPerName, next().data);
    assertFits(size * fields.length);
    const values = Array.from({ length: fields.length === 0 ? 0 : size }, () => {
      const fieldValues = readArrays(fields.length);
      return new Map(fields.map((field, index) => [field, fieldValues[index] as MatValue]));
    });
    return { name, value: { kind: 'structs', values } };
  }
  if (arrayClass === CHAR) return { name, value: { kind: 'text', text: size === 0 ? '' : textOf(next()) } };
  if (arrayClass >= FIRST_NUMERIC && arrayClass <= LAST_NUMERIC) {
    return { name, value: { kind: 'numbers', values: numbersOf(next()) } };
  }
  return { name, value: { kind: 'other' } };
}

/** Splits a buffer of zero-padded names of equal length. */
function fieldNames(length: number, names: Buffer): string[] {
  if (!(length > 0)) throw new Error('a struct without names of fields');
  const fields: string[] = [];
  for (let offset = 0; offset + length <= names.length; offset += length) {
    fields.push(names.toString('latin1', offset, offset + length).split('\0', 1)[0] ?? '');
  }
  return fields;
}
