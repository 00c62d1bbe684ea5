/**
 * The header of NumPy's file format, version 1.0 (numpy/lib/format.py), has the magic, version, length, and a Python
 * dictionary padded to a multiple of 64 bytes. Its size is fixed here, so that the number of rows can be written last.
 */
export const NPY_HEADER_BYTES = 128;

const MAGIC = Buffer.from('\x93NUMPY', 'latin1');

/** Returns the header of a row-major float32 array of shape [rows, dimension]. */
export function npyHeader(rows: number, dimension: number): Buffer {
  const text = `{'descr': '<f4', 'fortran_order': False, 'shape': (${rows}, ${dimension}), }`;
  const start = MAGIC.length + 4;
  const bytes = Buffer.alloc(NPY_HEADER_BYTES, ' ');
  MAGIC.copy(bytes);
  bytes.writeUInt8(1, MAGIC.length);
  bytes.writeUInt8(0, MAGIC.length + 1);
  bytes.writeUInt16LE(NPY_HEADER_BYTES - start, MAGIC.length + 2);
  bytes.write(text, start, 'latin1');
  bytes.write('\n', NPY_HEADER_BYTES - 1, 'latin1');
  return bytes;
}
