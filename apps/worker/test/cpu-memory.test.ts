import { expect, it } from 'vitest';
import { CpuMemory } from '../src/cpu-memory.ts';
import { ShareTooLarge } from '../src/errors.ts';

const GIB = 2 ** 30;

// A generation has one letter for each worker's host. The share needs between 4 and 8 GiB.
it.each([
  ['a roomy host', ['aaaa', 'a'], 32, 32, true],
  ['a host whose lost workers need their part again', ['aaaa', 'a'], 16, 32, false],
  ['the same host, seen by a replacement', ['a'], 16, 32, false],
  ['a host that has lost none of its own workers', ['aabb', 'aa'], 16, 32, true],
  ['a host that has taken in a further worker', ['abcd', 'aa'], 8, 32, false],
  ['a large host that other programs fill', ['aaaa', 'a'], 64, 2, false],
])('tells whether a larger share fits on %s', (_what, generations, usable, free, fits) => {
  const memory = new CpuMemory(1, () => ({ usableBytes: usable * GIB, freeBytes: free * GIB, ownBytes: GIB / 2 }));
  for (const hosts of generations) memory.enter({ rank: 0, members: [...hosts].map((host) => ({ host })) }, 4);
  const check = expect(() => memory.assertFits(3 * GIB));
  if (fits) check.not.toThrow();
  else check.toThrow(ShareTooLarge);
});
