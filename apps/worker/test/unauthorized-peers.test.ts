import { expect, it } from 'vitest';
import { rejectionLog } from '../src/control/unauthorized-peers.ts';

it('counts each rejection once, including those from before the worker joined', () => {
  const strangers = rejectionLog();
  strangers.onStranger('no-keys');
  strangers.onStranger('junk');
  const counted: string[] = [];
  const told: string[] = [];
  strangers.reportTo({ count: (reason) => counted.push(reason), log: (text) => told.push(text) });
  strangers.onStranger('junk');
  expect(counted).toEqual(['no-keys', 'junk', 'junk']);
  // One line for each reason, however often it occurs.
  expect(told).toHaveLength(2);
  expect(new Set(told).size).toBe(2);
});
