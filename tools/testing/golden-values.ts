/** Values in [−1, 1): murmur3's finaliser over position and tensor number; `pattern` of packages/backbone/test/golden/generate.py. */
export function pattern(tensor: number, length: number): Float32Array {
  const key = Math.imul(tensor + 1, 0x85ebca77);
  return Float32Array.from({ length }, (_, position) => {
    let h = Math.imul(position + 1, 0x9e3779b1) ^ key;
    h ^= h >>> 16;
    h = Math.imul(h, 0x85ebca6b);
    h ^= h >>> 13;
    h = Math.imul(h, 0xc2b2ae35);
    h ^= h >>> 16;
    return (h >>> 0) / 2 ** 31 - 1;
  });
}

/** The value that packages/backbone/test/golden/generate.py gives a parameter or running statistic. */
export function goldenValue(name: string, tensor: number, shape: readonly number[]): Float32Array {
  const values = pattern(
    tensor,
    shape.reduce((a, b) => a * b, 1),
  );
  if (name.endsWith('running_mean')) return values.map((v) => 0.1 * v);
  if (name.endsWith('running_var')) return values.map((v) => 1 + 0.5 * v);
  if (name === 'pool.p') return values.map((v) => 3 + 0.5 * v);
  if (shape.length >= 2) {
    const numIn = shape.slice(0, -1).reduce((a, b) => a * b, 1);
    return values.map((v) => v * Math.sqrt(3 / numIn));
  }
  if (name.includes('prelu')) return values.map((v) => 0.25 + 0.1 * v);
  return values.map((v) => (name.endsWith('bias') ? 0.2 * v : 1 + 0.3 * v));
}
