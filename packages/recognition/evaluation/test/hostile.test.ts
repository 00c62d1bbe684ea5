import { failure } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { PairListError, parsePairList } from '../src/index.ts';

describe('a malicious pair list', () => {
  it('is parsed in linear time for a long line of whitespace', () => {
    const text = `2 1\na${' '.repeat(2_000_000)}x\t1 2`;
    const before = process.cpuUsage();
    expect(() => parsePairList(text)).toThrow(PairListError);
    // Tried at every blank in turn, it was minutes.
    expect(process.cpuUsage(before).user).toBeLessThan(5_000_000);
  });

  it('is quoted on one line without control characters', () => {
    expect(() => parsePairList(`2 1\n\u001b[2J${'x'.repeat(100_000)}`)).toThrow(
      failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 2 }, /^[^\x00-\x1f]{1,630}$/),
    );
  });
});
