import { describe, expect, it } from 'vitest';
import { parseOptions } from '../../src/input/options.ts';
import { assertSameWork } from '../../src/input/table.ts';
import { errorWith, usageError } from '../support/messages.ts';

describe('the options of bench:input', () => {
  it('have defaults', () => {
    expect(parseOptions([])).toMatchObject({ images: 2048, batch: 64, processes: 2, pairs: 5 });
    expect(parseOptions(['--help', '--pairs=0'])).toBeNull();
  });

  it.each([
    [['--images=100'], usageError('--images', '--batch-size', 64, 100)],
    [['--fast'], usageError('--fast')],
  ])('refuse %j', (args, message) => {
    expect(() => parseOptions(args)).toThrow(message);
  });
});

describe('the check of both sides', () => {
  const epoch = (images: number, mean: number | null) => ({ seconds: 1, images, mean });

  it("passes equal work, with or without the pixels' mean", () => {
    assertSameWork(epoch(64, 120.2), epoch(64, 120.9), 64);
    assertSameWork(epoch(64, null), epoch(64, null), 64);
    assertSameWork(epoch(64, 120), null, 64);
  });

  it('refuses images left out, on either side, and other pixels', () => {
    expect(() => assertSameWork(epoch(63, null), null, 64)).toThrow(errorWith('Error', 64, 63));
    expect(() => assertSameWork(epoch(64, null), epoch(128, null), 64)).toThrow(errorWith('Error', 64, 128));
    expect(() => assertSameWork(epoch(64, 120), epoch(64, 110), 64)).toThrow(errorWith('Error', 120));
    expect(() => assertSameWork(epoch(64, 120), epoch(64, null), 64)).toThrow(errorWith('Error', 120));
  });
});
