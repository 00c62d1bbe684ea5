import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { findHang, type Hang, type RankStatus, type Waiting } from '../../src/cluster/health/hang/find-hang.ts';
import { hangText } from '../../src/cluster/health/hang/hang-text.ts';
import { summaryOf } from '../support/hang.ts';

/**
 * Parses a wait. `bucket3 from 7 41` has waited in bucket3 for rank 7 for 41 s. `#2` is the op's sequence number, by
 * default 0.
 */
function waiting(text: string): Waiting {
  const match = /^(\S+?)(?:#(\d+))? (from|to|everybody)(?: (\d+))? ([\d.]+)$/.exec(text);
  if (match === null) throw new Error(`no wait: ${text}`);
  const [, name = '', sequence = '0', kind = '', peer = '-1', seconds = ''] = match;
  return {
    // Bucket ops carry their index in their name.
    name: name.startsWith('bucket') ? `${name}#1` : name,
    lane: name.startsWith('bucket') ? 'bulk' : 'urgent',
    sequence: Number(sequence),
    phase: 'reduce-scatter',
    chunk: 0,
    kind: { from: 'receive', to: 'send', everybody: 'everybody' }[kind] ?? '',
    peer: Number(peer),
    seconds: Number(seconds),
  };
}

/**
 * Parses a status such as `gradients 41 | bucket3 from 7 41`: the phase, its idle seconds and its waits. `@12` is its
 * age.
 */
function view(text: string, rank: number): RankStatus {
  const [own = '', ...waits] = text.split(' | ');
  const match = /^(.+?) ([\d.]+)(?: @(\d+))?$/.exec(own);
  if (match === null) throw new Error(`no rank: ${own}`);
  const [, phase = '', idle = '', heard = '0.4'] = match;
  return {
    rank,
    ageSeconds: Number(heard),
    whereabouts: { generation: 1, step: 7, phase, idleSeconds: Number(idle), waiting: waits.map(waiting) },
  };
}

/** The deadline is 5 s, and 30 s for slow phases. */
const deadline = (phase: string): number => (['validation', 'checkpoint', 'compiling'].includes(phase) ? 30 : 5);

function verdict(...ranks: readonly string[]): string | null {
  const hang = findHang(ranks.map(view), deadline);
  return hang === null ? null : summaryOf(hang);
}

describe('findHang', () => {
  it('allows a rank to be silent while it compiles', () => {
    expect(verdict('gradients 11 | bucket0 from 1 11', 'compiling 0 @12')).toBeNull();
    expect(verdict('gradients 30 | bucket0 from 1 30', 'compiling 0 @31')).toBe('silent 1 compiling, 31 s, 0>1');
  });

  it.each<readonly [string, readonly string[], string]>([
    ['one worker alone, in its input', ['waiting for data 41'], 'busy 0 waiting for data, 41 s'],
    [
      'a rank in its input, the other in the all-reduce',
      ['gradients 40 | bucket3 from 1 40', 'waiting for data 41'],
      'busy 1 waiting for data, 41 s, 0>1',
    ],
    [
      'a chain over four ranks',
      [
        'gradients 40 | bucket3 from 3 40',
        'waiting for data 41',
        'gradients 40 | bucket3 from 1 40',
        'gradients 40 | bucket3 from 2 40',
      ],
      'busy 1 waiting for data, 41 s, 0>3 3>2 2>1',
    ],
    [
      'a rank in apply, awaited at the next step',
      ['gradients 9 | bucket0#5 from 1 9', 'apply 10'],
      'busy 1 apply, 10 s, 0>1',
    ],
    [
      'a rank that computes, awaited at a gather',
      ['gradients 9 | labels from 1 9', 'gradients 12'],
      'busy 1 gradients, 12 s, 0>1',
    ],
    ['a rank in validation', ['validation 31 | validation from 1 31', 'validation 32'], 'busy 1 validation, 32 s, 0>1'],
    ['a rank in a checkpoint', ['gradients 33 | bucket0 from 1 33', 'checkpoint 34'], 'busy 1 checkpoint, 34 s, 0>1'],
    [
      'a stopped rank, whatever its phase may take',
      ['gradients 11 | bucket0 from 1 11', 'checkpoint 0.2 @12'],
      'silent 1 checkpoint, 12 s, 0>1',
    ],
    [
      'a stopped rank that said at last that it waits',
      ['gradients 11 | bucket0 from 1 11', 'gradients 0.2 @12 | bucket0 from 0 0.2'],
      'silent 1 gradients, 12 s, 0>1',
    ],
    ['a rank that takes no frames', ['gradients 8 | bucket1 to 1 8', 'apply 9'], 'busy 1 apply, 9 s, 0>1'],
    [
      'a rank that does not come to a barrier in shared memory',
      ['gradients 8 | bucket1 everybody 8', 'gradients 8 | bucket1 everybody 8', 'gradients 7'],
      'busy 2 gradients, 7 s, 0>2',
    ],
    [
      'a rank that waits on the urgent lane for one that computes, and is itself awaited on the other',
      ['gradients 8 | bucket1#3 from 1 8', 'gradients 8 | norm#9 from 2 8', 'gradients 9'],
      'busy 2 gradients, 9 s, 0>1 1>2',
    ],
    [
      'a circle',
      ['gradients 20 | bucket2 from 2 20', 'gradients 20 | bucket2 from 0 20', 'gradients 20 | bucket2 from 1 20'],
      'circle 0 1 2, 20 s, 0>2 2>1 1>0',
    ],
    [
      'a circle of two, on which a third waits',
      ['gradients 20 | bucket2 from 1 20', 'gradients 21 | bucket2 from 2 21', 'gradients 21 | bucket2 from 1 21'],
      'circle 1 2, 21 s, 1>2 2>1',
    ],
    [
      'a frame that was lost: its sender is further',
      ['gradients 20 | bucket2#4 from 1 20', 'gradients 19 | bucket3#5 from 0 19'],
      'lost 0 to 1, 19 s, 1>0 0>1',
    ],
    [
      'two ranks late in different things: the later one',
      ['gradients 8 | bucket0 from 2 8', 'apply 9', 'waiting for data 12'],
      'busy 2 waiting for data, 12 s, 0>2',
    ],
  ])('finds %s', (_what, ranks, expected) => {
    expect(verdict(...ranks)).toBe(expected);
  });

  it.each<readonly [string, readonly string[]]>([
    ['nobody', []],
    ['all busy, none for long', ['gradients 4', 'gradients 3.9', 'waiting for data 1']],
    [
      'slow but moving: frames come, one by one',
      ['gradients 0.9 | bucket0 from 1 0.9', 'gradients 0.8 | bucket0 from 0 0.8'],
    ],
    [
      'slow but moving: one of a circle has just got a frame',
      ['gradients 7 | bucket0 from 1 7', 'gradients 0.1 | bucket0 from 0 6'],
    ],
    ['slow but moving: who was late computes since a moment', ['gradients 20 | bucket0 from 1 20', 'gradients 0.5']],
    ['in a validation, which takes so long', ['validation 25 | validation from 1 25', 'validation 25']],
    ['one event loop that was busy for two beats', ['gradients 2 | bucket0 from 1 2', 'gradients 1 @2']],
    ['one that is further for a moment', ['gradients 9 | bucket2#4 from 1 9', 'gradients 0.1 | bucket3#5 from 0 0.1']],
  ])('finds no hang for %s', (_what, ranks) => {
    expect(verdict(...ranks)).toBeNull();
  });
});

describe('hangText', () => {
  const textOf = (ranks: readonly string[]): string => hangText(findHang(ranks.map(view), deadline) as Hang);

  it.each<readonly [readonly string[], readonly (string | number)[]]>([
    [['waiting for data 41'], ['rank 0', 'input', 41]],
    [
      ['gradients 9 | labels from 1 9', 'gradients 12'],
      ['rank 1', 'labels', 'gradients', 12],
    ],
    [
      ['gradients 8 | bucket1 to 1 8', 'apply 9'],
      ['rank 1', 'bucket 1', 9],
    ],
    [
      ['gradients 11 | bucket0 from 1 11', 'checkpoint 0.2 @12'],
      ['rank 1', 'bucket 0', 'checkpoint', 'step 7', 12],
    ],
    [
      ['gradients 20 | bucket2 from 1 20', 'gradients 20 | bucket2 from 0 20'],
      ['0, 1', 'bucket 2', 20],
    ],
    [
      ['gradients 20 | bucket2#4 from 1 20', 'gradients 19 | bucket3#5 from 0 19'],
      ['rank 0', 'rank 1', 'bucket 2', 19],
    ],
  ])('names the rank, the collective and the time for %j', (ranks, named) => {
    expect(textOf(ranks)).toEqual(naming(...named));
  });

  it('shows the end of a long chain', () => {
    const ranks = Array.from({ length: 9 }, (_, rank) =>
      rank === 8 ? 'apply 9' : `gradients 8 | bucket0 from ${rank + 1} 8`,
    );
    expect(textOf(ranks)).toBe(
      'rank 8 has not produced bucket 0: it has been applying the optimizer step for 9 s (…, rank 2 waits for rank 3, rank 3 waits for rank 4, rank 4 waits for rank 5, rank 5 waits for rank 6, rank 6 waits for rank 7, rank 7 waits for rank 8)',
    );
  });
});

it('follows a rank that waits in two overlapping buckets to the one that has stopped', () => {
  const overlapping = 'gradients 41 | bucket0#4 from 2 41 | bucket1#5 everybody 41';
  const hang = findHang(['gradients 41 | bucket0#4 from 1 41', overlapping, 'gradients 1 @40'].map(view), deadline);
  expect(hang?.cause).toMatchObject({ kind: 'silent', rank: 2 });
});

describe('ranks that may wait inside NCCL', () => {
  const [inNccl, loading] = ['gradients 41 | NCCL everybody 41', 'waiting for data 40'];
  const waitsFor = (rank: number): string => `gradients 41 | bucket0 from ${rank} 41`;

  it.each([
    [1, [inNccl, loading, inNccl, inNccl]],
    [1, [inNccl, loading, waitsFor(0), waitsFor(1)]],
    [3, [waitsFor(2), waitsFor(3), inNccl, loading]],
  ])('wait for rank %i, which does something else', (rank, ranks) => {
    const hang = findHang(ranks.map(view), deadline);
    expect(hang?.cause).toMatchObject({ kind: 'busy', rank });
    expect(hang?.chain).not.toEqual([]);
  });

  it.each([[[inNccl, inNccl]], [[waitsFor(2), waitsFor(3), waitsFor(0), waitsFor(1), inNccl]]])(
    'are not blamed if no rank does anything else',
    (ranks) => expect(findHang(ranks.map(view), deadline)?.cause.kind).toMatch(/lost|circle/),
  );
});
