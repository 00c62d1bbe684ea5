import { describe, expect, it } from 'vitest';
import { BenchUsageError } from '../../src/command-line.ts';
import { nameOf } from '../../src/step/configuration.ts';
import { parseOptions as parse } from '../../src/train/options.ts';
import { usageError } from '../support/messages.ts';

const parseOptions = (args: readonly string[], hasBf16 = true) => parse(args, hasBf16);
const namesOf = (args: readonly string[]) => parseOptions(args)?.configurations.map(nameOf);

describe('the options of bench:train', () => {
  it('ask for IResNet100 in both precisions, two workers with a thread each', () => {
    expect(parseOptions([])).toMatchObject({ workers: 2, threads: 1, pairs: 5, classes: 1000, peerPython: null });
    expect(namesOf([])).toEqual(['r100 b8 fp32', 'r100 b8 bf16']);
  });

  it('leave bf16 out where the processor has none, unless it is asked for', () => {
    expect(parseOptions([], false)?.configurations.map(nameOf)).toEqual(['r100 b8 fp32']);
    expect(parseOptions(['--precision=bf16'], false)?.configurations.map(nameOf)).toEqual(['r100 b8 bf16']);
  });

  it('take other networks with --full, or one network, or one precision', () => {
    expect(namesOf(['--full'])).toHaveLength(6);
    expect(namesOf(['--net=reid50', '--precision=bf16', '--batch-size=16'])).toEqual(['reid50 b16 bf16']);
    expect(namesOf(['--precision=fp32'])).toEqual(['r100 b8 fp32']);
  });

  it('add a row with PowerSGD, and put workers behind links', () => {
    expect(namesOf(['--precision=fp32', '--power-sgd=7'])).toEqual(['r100 b8 fp32', 'r100 b8 fp32 psgd7']);
    expect([parseOptions([])?.linkMegabits, parseOptions(['--link=1000'])?.linkMegabits]).toEqual([null, 1000]);
  });

  it('synchronise batch norm, which the peer cannot', () => {
    expect(namesOf(['--synchronised', '--net=r50'])).toEqual(['r50 b8 fp32 sync', 'r50 b8 bf16 sync']);
    expect(() => parseOptions(['--synchronised', '--peer-python=python3'])).toThrow(
      usageError('--synchronised', '--peer-python'),
    );
  });

  it('run several shards a worker, whose activations may be kept', () => {
    const four = ['--net=r18', '--precision=fp32', '--batch-size=16', '--pair-level', '--shards=4'];
    expect(namesOf(four)).toEqual(['r18 b16 fp32 pair 4s']);
    expect(namesOf([...four, '--keep-activations'])).toEqual(['r18 b16 fp32 pair 4s kept']);
    expect(() => parseOptions([...four, '--peer-python=python3'])).toThrow(
      usageError('--pair-level', '--shards', '--peer-python'),
    );
    expect(() => parseOptions(['--shards=1'])).toThrow(usageError('--shards', 1, 2));
    expect(() => parseOptions(['--shards=3'])).toThrow(usageError('--shards', 3));
  });

  it('name every problem at once', () => {
    const wrong = () => parseOptions(['--net=vgg', '--precision=fp8', '--workers=0']);
    expect(wrong).toThrow(BenchUsageError);
    expect(wrong).toThrow(usageError('--net', 'vgg', '--precision', 'fp8', '--workers'));
    expect(() => parseOptions(['--net=reid50', '--batch-size=6'])).toThrow(usageError(4, 8, 6));
  });

  it('keep the profile of one step only', () => {
    expect(parseOptions(['--precision=bf16', '--profile=p.json'])?.profile).toBe('p.json');
    expect(() => parseOptions(['--profile=p.json'])).toThrow(usageError('--profile'));
  });

  it('are null for --help', () => {
    expect(parseOptions(['--help', '--workers=0'])).toBeNull();
  });
});
