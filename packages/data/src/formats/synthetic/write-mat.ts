const [INT8, INT32, UINT32, DOUBLE, MATRIX, UTF8] = [1, 5, 6, 9, 14, 16];
const [STRUCT, CHAR, NUMBERS] = [2, 4, 6];
const FIELD_BYTES = 32;

/** Encodes a MATLAB 5 file with one variable: a row of structs whose fields are strings or numbers. */
export function structsMat(variable: string, rows: readonly Readonly<Record<string, string | number>>[]): Buffer {
  const header = Buffer.alloc(128, ' ');
  header.write('MATLAB 5.0 MAT-file');
  header.writeUInt16LE(0x0100, 124);
  header.write('IM', 126);
  const fields = Object.keys(rows[0] ?? {});
  const names = Buffer.concat(fields.map((field) => Buffer.concat([Buffer.from(field)], FIELD_BYTES)));
  const values = rows.flatMap((row) => fields.map((field) => valueOf(row[field] ?? 0)));
  const parts = [element(INT32, int32(FIELD_BYTES)), element(INT8, names), ...values];
  return Buffer.concat([header, matrix(variable, STRUCT, rows.length, parts)]);
}

function valueOf(value: string | number): Buffer {
  if (typeof value === 'string') return matrix('', CHAR, value.length, [element(UTF8, Buffer.from(value))]);
  const double = Buffer.alloc(8);
  double.writeDoubleLE(value);
  return matrix('', NUMBERS, 1, [element(DOUBLE, double)]);
}

function matrix(name: string, kind: number, columns: number, parts: readonly Buffer[]): Buffer {
  const head = [element(UINT32, int32(kind, 0)), element(INT32, int32(1, columns)), element(INT8, Buffer.from(name))];
  return element(MATRIX, Buffer.concat([...head, ...parts]));
}

function element(type: number, data: Buffer): Buffer {
  return Buffer.concat([int32(type, data.length), data], 8 + 8 * Math.ceil(data.length / 8));
}

function int32(...values: readonly number[]): Buffer {
  return Buffer.from(Int32Array.from(values).buffer);
}
