import { describe, expect, it } from 'vitest';
import { nameOf } from '../../src/step/configuration.ts';
import { BenchUsageError } from '../../src/command-line.ts';
import { parseOptions } from '../../src/step/options.ts';
import { usageError } from '../support/messages.ts';

describe('the options of bench:step', () => {
  it('select a configuration, with defaults for the rest', () => {
    expect(parseOptions(['--depth=100'])?.configuration).toEqual({ network: 'r100', precision: 'fp32', batch: 8 });
    expect(parseOptions(['--precision=bf16'])?.configuration).toEqual({ network: 'r100', precision: 'bf16', batch: 8 });
    expect(parseOptions(['--net=reid50', '--batch-size=16'])?.configuration).toMatchObject({
      network: 'reid50',
      batch: 16,
    });
  });

  it('recompute stages of one row', () => {
    const single = parseOptions(['--net=r50', '--batch-size=16', '--recompute=1,2'])?.configuration;
    expect(single).toMatchObject({ network: 'r50', recompute: [1, 2] });
    expect(single && nameOf(single)).toBe('r50 b16 fp32 again12');
  });

  it('take the batch by both names', () => {
    expect(parseOptions(['--batch-size=4'])?.configuration?.batch).toBe(4);
    expect(parseOptions(['--batch=2'])?.configuration?.batch).toBe(2);
  });

  it('name every problem at once', () => {
    const parse = () => parseOptions(['--depth=7', '--precision=fp8', '--pairs=0']);
    expect(parse).toThrow(BenchUsageError);
    expect(parse).toThrow(usageError('--depth', 7, '--precision', 'fp8'));
    expect(parse).toThrow(usageError('--pairs', 0));
  });

  it.each([
    [['--fast'], usageError('--fast')],
    [['--peer-compile'], usageError('--peer-python')],
    [['--net=vgg'], usageError('--net', 'vgg', 'reid50')],
    [['--net=r18', '--depth=18'], usageError('--net', '--depth')],
    [['--net=r50', '--recompute=1,5'], usageError('--recompute', '1,5')],
    [['--net=reid50', '--batch=6'], usageError(4, 8, 6)],
  ])('refuse %j', (args, message) => {
    expect(() => parseOptions(args)).toThrow(message);
  });

  it('are null for --help, whatever the other flags', () => {
    expect(parseOptions(['--depth=7', '--help'])).toBeNull();
    expect(parseOptions(['-h'])).toBeNull();
  });
});
