import { styleFor } from '@circlet/common';
import { brokenPromises, formatTrial } from '@circlet/diagnostics';
import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { growthOf } from '../../../../packages/cluster/diagnostics/src/chaos/growth.ts';
import type { TrialResult } from '../../../../packages/cluster/diagnostics/src/chaos/trial.ts';
import type { Vitals } from '../../../../packages/cluster/diagnostics/src/chaos/vitals.ts';
import { isBitwiseReproducible } from '../../src/cli/commands/chaos.ts';

const planned = { step: 40, fault: { kind: 'kill', victim: 2 }, waitsForAll: false, draw: 0 } as const;
const times = { noticedMs: 50, resumedMs: 90, wholeMs: 4_000 };
const good: TrialResult = {
  outcomes: [{ planned, step: 41, ...times, result: { kind: 'recovered', what: 'SIGKILL to process 9' } }],
  steps: 100,
  stepsAbandoned: 1,
  stepsRepeated: 0,
  generations: 3,
  seconds: 60,
  failure: null,
  audit: {
    isProven: true,
    findings: [],
    plan: null,
    generations: [],
    steps: 100,
    trainedPositions: 800,
    abandonedPositions: 0,
    refused: [],
    replaced: [],
    tornBytes: 0,
  },
  bits: { bits: 4_096, differing: [], unmatched: [] },
  growth: [],
  series: { first: 150, last: 160 },
  leftovers: [],
};

describe('the guarantees of a run under faults', () => {
  it('hold when the faults leave no trace', () => {
    expect(brokenPromises(good)).toEqual([]);
    const text = formatTrial(good, [], styleFor({}, {}));
    expect(text).toMatch(/^Passed: the run recovered from 1 fault, and the result is as if there had been none\.\n/);
    expect(text).toMatch(/noticed {6}median 50 ms, slowest 50 ms, of 1/);
    expect(text).toMatch(/samples {6}800 checked by the audit/);
    expect(text).toMatch(/bits {9}4096 of weights and optimizer state compared: equal/);
  });

  it('hold when a fault cannot be injected on this machine, which is reported', () => {
    const outcome = { planned, step: 41, ...times, result: { kind: 'impossible', reason: 'no namespaces' } } as const;
    const result = { ...good, outcomes: [outcome] };
    expect(brokenPromises(result)).toEqual([]);
    expect(formatTrial(result, [], styleFor({}, {}))).toMatch(/impossible {3}1 fault not possible here: no namespaces/);
  });

  it.each<[Partial<TrialResult>, string]>([
    [{ failure: 'rank 1 was lost' }, naming('rank 1 was lost')],
    [{ bits: { bits: 8, differing: ['model.safetensors'], unmatched: [] } }, naming('model.safetensors')],
    [
      { bits: { bits: 8, differing: [], unmatched: ['checkpoints/step-000040/model.safetensors'] } },
      naming('step-000040/model.safetensors'),
    ],
    [{ audit: null }, naming('ledger')],
    [
      { audit: { ...(good.audit as NonNullable<TrialResult['audit']>), findings: [{ kind: 'gap', text: 'a gap' }] } },
      naming('a gap'),
    ],
    [{ leftovers: ['process 9: node'] }, naming('process 9: node')],
    [{ series: { first: 150, last: 400 } }, naming('/metrics', 150, 400)],
    [
      { growth: [{ who: 'worker 1', name: 'sockets', unit: '', early: 25, late: 250, isGrown: true }] },
      naming('worker 1', 'sockets', 25, 250),
    ],
    [
      { outcomes: [{ planned, step: 41, ...times, result: { kind: 'stuck', what: '', reason: 'the run has ended' } }] },
      naming('step 41', 'the run has ended'),
    ],
    [{ outcomes: [{ planned, step: 41, ...times, result: { kind: 'not reached' } }] }, naming(1, 'steps')],
  ])('are violated by %j', (wrong, says) => {
    const broken = brokenPromises({ ...good, ...wrong });
    expect(broken).toHaveLength(1);
    expect(broken[0]).toEqual(says);
    expect(formatTrial({ ...good, ...wrong }, broken, styleFor({}, {}))).toMatch(/^Failed: the run broke 1\b/);
  });
});

it('include identical bits only for deterministic recipes', () => {
  expect(isBitwiseReproducible('emoji-quickstart')).toBe(false);
  expect(isBitwiseReproducible('emoji-quickstart', ['deterministic=true', 'batch.shardSize=64'])).toBe(true);
});

describe('leak detection', () => {
  const MIB = 1_048_576;
  const vitals = (at: number, own: Partial<Vitals>): Vitals => ({
    who: 'worker 0',
    pid: 1,
    step: at,
    residentBytes: 400 * MIB,
    heapBytes: 40 * MIB,
    externalBytes: MIB,
    descriptors: 80,
    sockets: 25,
    threads: 29,
    resources: 6,
    ...own,
  });
  const grownOf = (make: (at: number) => Partial<Vitals>, count = 40): string[] =>
    growthOf(Array.from({ length: count }, (_, at) => vitals(at, make(at))))
      .filter(({ isGrown }) => isGrown)
      .map(({ name }) => name);

  it('ignores usage that fluctuates', () => {
    expect(grownOf((at) => ({ descriptors: 80 + (at % 2), residentBytes: (400 + 10 * (at % 3)) * MIB }))).toEqual([]);
  });

  it('ignores growth at the start', () => {
    expect(grownOf((at) => ({ residentBytes: (400 + 10 * Math.min(at, 9)) * MIB }))).toEqual([]);
  });

  it('needs more than a few samples', () => {
    expect(grownOf((at) => ({ resources: 6 * at }), 7)).toEqual([]);
  });

  it('ignores the handles of work in progress', () => {
    expect(grownOf((at) => ({ resources: [11, 13][at - 10] ?? 7 }), 12)).toEqual([]);
    expect(grownOf((at) => ({ resources: [13, 13][at - 10] ?? 7 }), 12)).toEqual([]);
  });

  it('detects usage that grows with each fault', () => {
    expect(grownOf((at) => ({ resources: 7 + at }), 16)).toEqual(['open Node handles']);
    expect(grownOf((at) => ({ descriptors: 80 + at }))).toEqual(['file descriptors']);
    expect(grownOf((at) => ({ residentBytes: (400 + 2 * at) * MIB }))).toEqual(['resident memory']);
    expect(grownOf((at) => ({ externalBytes: 128 * at * MIB }))).toEqual(['memory outside the heap']);
  });
});
