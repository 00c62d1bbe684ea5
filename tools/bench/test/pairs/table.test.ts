import { expect, it } from 'vitest';
import { parseOptions } from '../../src/pairs/options.ts';
import { type PairsRankStep, pairsRow } from '../../src/pairs/table.ts';
import { errorWith, usageError } from '../support/messages.ts';

const ranks = (loss: number, ...times: number[]): PairsRankStep[] =>
  times.map((seconds) => ({ loss, seconds, gatherSeconds: 1, peakBytes: seconds * 2 ** 20 }));

it('compares the slowest ranks, without the gather that was timed by itself', () => {
  expect(pairsRow('8×2', [ranks(5, 2, 3)], [ranks(5, 7, 4)])).toEqual({
    ...{ name: '8×2', seconds: 2, peerSeconds: 6, ratio: 3 },
    ...{ gatherSeconds: 1, megabytes: 3, peerMegabytes: 7 },
  });
});

it('refuses variants whose losses differ', () => {
  expect(() => pairsRow('8×2', [ranks(5.01, 2)], [ranks(5, 2)])).toThrow(errorWith('Error', 5, 5.01));
});

it('refuses batches that workers cannot share', () => {
  expect(() => parseOptions(['--batch-sizes=12,16', '--workers=3'])).toThrow(usageError('--batch-sizes', 16));
});
