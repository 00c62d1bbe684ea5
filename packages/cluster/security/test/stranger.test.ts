import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { countStrangers, STRANGER_REASONS, strangerSentence } from '../src/index.ts';

it('counts every rejection, and logs the 1st, 10th and 100th of each reason', () => {
  const counted: string[] = [];
  const told: [string, number][] = [];
  const stranger = countStrangers({
    count: (reason) => counted.push(reason),
    tell: (reason, num) => told.push([reason, num]),
  });
  for (let num = 0; num < 123; num++) stranger('forged');
  stranger('http');
  expect(counted).toHaveLength(124);
  expect(told).toEqual([
    ['forged', 1],
    ['forged', 10],
    ['forged', 100],
    ['http', 1],
  ]);
});

it('has a distinct message for every reason, which includes the count', () => {
  const sentences = STRANGER_REASONS.map((reason) => strangerSentence(reason, 100));
  expect(new Set(sentences).size).toBe(STRANGER_REASONS.length);
  for (const sentence of sentences) expect(sentence).toEqual(naming(100));
});
