/** The random generator of one input, which the seed, the parser's name and the input's index determine. */
export interface Random {
  /** Returns an integer from 0 to 2³² − 1. */
  next(): number;
  /** Returns an integer from 0 to n − 1, or 0 if n is below 1. */
  below(n: number): number;
  isTrue(probability: number): boolean;
  /** Picks an item of a list that is not empty. */
  pick<T>(items: readonly T[]): T;
}

/** Creates a mulberry32 generator (Tommy Ettinger, public domain), seeded with a hash of the arguments. */
export function randomOf(seed: number, parser: string, index: number): Random {
  let state = hashOf(`${seed} ${parser} ${index}`);
  const next = (): number => {
    state = (state + 0x6d2b79f5) >>> 0;
    let z = state;
    z = Math.imul(z ^ (z >>> 15), z | 1);
    z ^= z + Math.imul(z ^ (z >>> 7), z | 61);
    return (z ^ (z >>> 14)) >>> 0;
  };
  const below = (n: number): number => (n < 1 ? 0 : next() % n);
  return {
    next,
    below,
    isTrue: (probability) => next() < probability * 2 ** 32,
    pick: <T>(items: readonly T[]): T => items[below(items.length)] as T,
  };
}

/** Computes the 32-bit FNV-1a hash. */
function hashOf(text: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return hash >>> 0;
}
