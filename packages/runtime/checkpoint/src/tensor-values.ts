/**
 * Converts little-endian values of a safetensors dtype to float32. F32 is not copied. Doubles and integers above 2^24
 * are rounded.
 * @param bytes They must start at the beginning of their buffer.
 */
export function decodeValues(dtype: string, bytes: Uint8Array): Float32Array {
  const { buffer } = bytes;
  switch (dtype) {
    case 'F32':
      return new Float32Array(buffer);
    case 'F64':
      return Float32Array.from(new Float64Array(buffer));
    case 'I64':
      return Float32Array.from(new BigInt64Array(buffer), Number);
    case 'I32':
      return Float32Array.from(new Int32Array(buffer));
    case 'I16':
      return Float32Array.from(new Int16Array(buffer));
    case 'I8':
      return Float32Array.from(new Int8Array(buffer));
    case 'U8':
    case 'BOOL':
      return Float32Array.from(bytes);
    case 'BF16':
      // bfloat16 is the upper half of a float32.
      return new Float32Array(Uint32Array.from(new Uint16Array(buffer), (half) => half << 16).buffer);
    case 'F16':
      return new Float32Array(new Float16Array(buffer));
    default:
      throw new RangeError(`no decoder for values of kind ${dtype}`);
  }
}
