import type { Program } from '@circlet/tensorflow';
import { expect, it } from 'vitest';
import { programStore } from '../src/step/program-store.ts';

it('frees the graphs that were taken longest ago', () => {
  const [store, freed] = [programStore(), [] as number[]];
  for (const key of [...Array(18).keys(), 0])
    store.take(String(key), () => ({ [Symbol.dispose]: () => void freed.push(key) }) as Program);
  store.trim();
  expect([freed, store.has('0'), store.has('1')]).toEqual([[1, 2], true, false]);
});
