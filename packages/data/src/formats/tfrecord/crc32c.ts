/** Computes TFRecord's checksum, CRC-32C (Castagnoli, reflected polynomial 0x82F63B78), with slicing-by-4 tables. */
export function crc32c(bytes: Uint8Array): number {
  let crc = 0xffffffff;
  let offset = 0;
  const [t0, t1, t2, t3] = TABLES;
  for (; offset + 4 <= bytes.length; offset += 4) {
    crc ^=
      (bytes[offset] as number) |
      ((bytes[offset + 1] as number) << 8) |
      ((bytes[offset + 2] as number) << 16) |
      ((bytes[offset + 3] as number) << 24);
    crc =
      (t3[crc & 0xff] as number) ^
      (t2[(crc >>> 8) & 0xff] as number) ^
      (t1[(crc >>> 16) & 0xff] as number) ^
      (t0[crc >>> 24] as number);
  }
  for (; offset < bytes.length; offset++) crc = (crc >>> 8) ^ (t0[(crc ^ (bytes[offset] as number)) & 0xff] as number);
  return (crc ^ 0xffffffff) >>> 0;
}

/** Returns the CRC as TFRecord stores it, rotated by 15 bits plus a constant, so that data which contains CRCs is still protected. */
export function maskedCrc32c(bytes: Uint8Array): number {
  const crc = crc32c(bytes);
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0;
}

const TABLES = tables();

function tables(): [Uint32Array, Uint32Array, Uint32Array, Uint32Array] {
  const first = Uint32Array.from({ length: 256 }, (_, byte) => {
    let value = byte;
    for (let bit = 0; bit < 8; bit++) value = (value & 1) === 1 ? 0x82f63b78 ^ (value >>> 1) : value >>> 1;
    return value;
  });
  const next = (table: Uint32Array): Uint32Array =>
    table.map((value) => (value >>> 8) ^ (first[value & 0xff] as number));
  const second = next(first);
  const third = next(second);
  return [first, second, third, next(third)];
}
