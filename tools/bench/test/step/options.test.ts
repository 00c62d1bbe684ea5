import { describe, expect, it } from 'vitest';
import {
  EMBED_TABLE,
  nameOf,
  NETWORKS,
  SHORT_TABLE,
  WHOLE_EMBED_TABLE,
  WHOLE_TABLE,
} from '../../src/step/configuration.ts';
import { BenchUsageError } from '../../src/command-line.ts';
import { parseOptions, type StepOptions } from '../../src/step/options.ts';
import { tableOf } from '../../src/step/table.ts';
import { usageError } from '../support/messages.ts';

describe('the options of bench:step', () => {
  it('select the table if no configuration is given', () => {
    expect(parseOptions([])).toMatchObject({ single: null, full: false, threads: 2, pairs: 5, peerPython: null });
    expect(parseOptions(['--full'])?.full).toBe(true);
  });

  it('select one configuration if any part is given, with defaults for the rest', () => {
    expect(parseOptions(['--depth=100'])?.single).toEqual({ network: 'r100', precision: 'fp32', batch: 8 });
    expect(parseOptions(['--precision=bf16'])?.single).toEqual({ network: 'r100', precision: 'bf16', batch: 8 });
    expect(parseOptions(['--net=reid50', '--batch-size=16'])?.single).toMatchObject({ network: 'reid50', batch: 16 });
  });

  it('with --mode=embed are for evaluation, in batches that the embedder takes', () => {
    expect(parseOptions([])?.mode).toBe('train');
    expect(parseOptions(['--mode=embed'])).toMatchObject({ mode: 'embed', single: null });
    expect(parseOptions(['--mode=embed', '--net=r18'])?.single).toMatchObject({ network: 'r18', batch: 32 });
    expect(() => parseOptions(['--mode=embed', '--batch-size=8'])).toThrow(usageError('--mode=embed', 32, 8));
    expect(() => parseOptions(['--mode=both'])).toThrow(usageError('--mode', 'both'));
  });

  it('recompute stages of one row', () => {
    const single = parseOptions(['--net=r50', '--batch-size=16', '--recompute=1,2'])?.single;
    expect(single).toMatchObject({ network: 'r50', recompute: [1, 2] });
    expect(single && nameOf(single)).toBe('r50 b16 fp32 again12');
  });

  it('take the batch by both names', () => {
    expect(parseOptions(['--batch-size=4'])?.single?.batch).toBe(4);
    expect(parseOptions(['--batch=2'])?.single?.batch).toBe(2);
  });

  it('name every problem at once', () => {
    const parse = () => parseOptions(['--depth=7', '--precision=fp8', '--pairs=0']);
    expect(parse).toThrow(BenchUsageError);
    expect(parse).toThrow(usageError('--depth', 7, '--precision', 'fp8'));
    expect(parse).toThrow(usageError('--pairs', 0));
  });

  it.each([
    [['--fast'], usageError('--fast')],
    [['--net=vit', '--openvino'], usageError('--openvino', '--mode=embed')],
    [['--net=vgg'], usageError('--net', 'vgg', 'reid50')],
    [['--net=r18', '--depth=18'], usageError('--net', '--depth')],
    [['--full', '--precision=bf16'], usageError('--full')],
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

describe('the tables', () => {
  it('name every row once; the short one is part of the whole', () => {
    const whole = WHOLE_TABLE.map(nameOf);
    expect(new Set(whole).size).toBe(24);
    expect(whole).toEqual(expect.arrayContaining(SHORT_TABLE.map(nameOf)));
    expect(EMBED_TABLE.map(nameOf)).toHaveLength(10);
    expect(WHOLE_EMBED_TABLE.map(nameOf)).toEqual(expect.arrayContaining(EMBED_TABLE.map(nameOf)));
  });

  it('leave bf16 out where the processor has none', () => {
    const options = parseOptions([]) as StepOptions;
    expect(tableOf(options, true)).toEqual(SHORT_TABLE);
    expect(tableOf(options, false).map(nameOf)).toEqual([
      'r18 b8 fp32',
      'r50 b8 fp32',
      'r100 b8 fp32',
      'reid50 b8 fp32',
      'vit b8 fp32',
    ]);
    expect(tableOf({ ...options, mode: 'embed', full: true }, false)).toHaveLength(NETWORKS.length);
  });
});
