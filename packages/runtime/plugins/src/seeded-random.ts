/**
 * Replaces `Math.random` by a seeded generator until the result is disposed. The initializers of tfjs-layers take their seeds from it,
 * so a model that a plugin creates meanwhile has the same weights in every process.
 */
export function seedMathRandom(seed: number): Disposable {
  const { random } = Math;
  let counter = seed | 0;
  // A Weyl sequence through MurmurHash3's finaliser.
  Math.random = (): number => {
    counter = (counter + 0x9e3779b9) | 0;
    let bits = Math.imul(counter ^ (counter >>> 16), 0x85ebca6b);
    bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
    return (((bits ^ (bits >>> 16)) >>> 0) + 0.5) / 2 ** 32;
  };
  return { [Symbol.dispose]: () => void (Math.random = random) };
}
