import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  initialMembership,
  type MembershipEffect,
  type MembershipEvent,
  type MembershipState,
  step,
} from '../src/elastic/state-machine.ts';

const record = (generation: number): MembershipEvent => ({
  kind: 'prepare',
  record: { generation, rank: 0, members: [], step: 0, batches: 0, source: -1, receivers: [], resumePath: '' },
});
const ready = (generation: number): MembershipEvent => ({
  kind: 'formed',
  ready: {
    ...{
      generation,
      planHash: '',
      dataFingerprint: '',
      engine: '',
      metricsAddress: '',
      stepsPerEpoch: 1,
      totalSteps: 1,
    },
    ...{ firstStep: 0, numClasses: 1, numImages: 1, numParameters: 1, notes: [], firstBatch: 0 },
  },
});
const finished: MembershipEvent = {
  kind: 'finished',
  finished: { step: 1, modelPath: '', trainSeconds: 1, complete: true, skippedImages: [] },
};

/** What follows from each event, in short. */
function told(
  events: readonly MembershipEvent[],
  from: MembershipState = initialMembership(),
): { state: MembershipState; effects: string[] } {
  let state = from;
  const effects: string[] = [];
  for (const event of events) {
    const decision = step(state, event);
    state = decision.state;
    effects.push(...decision.effects.map(inShort));
  }
  return { state, effects };
}

function inShort(effect: MembershipEffect): string {
  if (effect.kind === 'send') return `send ${effect.message}`;
  return effect.kind === 'reportAvailable' ? `reportAvailable ${effect.generation}` : effect.kind;
}

const training: MembershipEvent[] = [{ kind: 'built' }, record(1), ready(1), { kind: 'commit', generation: 1 }];

describe("the worker's membership state machine", () => {
  it('moves from one generation to the next', () => {
    const { state, effects } = told([
      ...training,
      { kind: 'abandon', generation: 1, reason: 'lost' },
      { kind: 'groupClosed' },
      record(2),
      ready(2),
      { kind: 'commit', generation: 2 },
      { kind: 'drain', generation: 2 },
      { kind: 'drained' },
      { kind: 'groupClosed' },
      record(3),
      ready(3),
      { kind: 'commit', generation: 3 },
      finished,
    ]);
    const formed = ['form', 'send ready', 'train'];
    expect(effects).toEqual([
      ...['reportAvailable 0', ...formed, 'cancel', 'reportAvailable 1'],
      ...[...formed, 'askToRegroup', 'closeGroup', 'reportAvailable 2'],
      ...[...formed, 'send finished', 'exit'],
    ]);
    expect(state).toEqual({ stage: 'finished', generation: 3 });
  });

  it("reports a failed group once, and then ignores that generation's events", () => {
    const { state, effects } = told([
      ...training,
      { kind: 'broken', rank: 1, reason: 'gone' },
      { kind: 'broken', rank: 1, reason: 'gone' },
      { kind: 'abandon', generation: 1, reason: 'gone' },
    ]);
    expect(effects.slice(-2)).toEqual(['send suspect', 'cancel']);
    expect(state.stage).toBe('closing');
  });

  it.each<[string, MembershipEvent[], MembershipEvent]>([
    [
      'an old record',
      [...training, { kind: 'abandon', generation: 1, reason: '' }, { kind: 'groupClosed' }],
      record(1),
    ],
    ['the commit of another generation', training.slice(0, 3), { kind: 'commit', generation: 2 }],
    ['an abandoned generation before its own', [...training], { kind: 'abandon', generation: 0, reason: '' }],
    ['a drain before it trains', training.slice(0, 3), { kind: 'drain', generation: 1 }],
    ['a record while it is in a generation', training, record(2)],
    ['a goodbye while it trains', training, { kind: 'goodbye' }],
  ])('is not changed by %s', (_what, before, event) => {
    const { state } = told(before);
    expect(step(state, event)).toEqual({ state, effects: [] });
  });

  it('ends between two generations after a request to leave', () => {
    const { effects } = told([
      ...training,
      { kind: 'leave', reason: 'SIGTERM' },
      { kind: 'drain', generation: 1 },
      { kind: 'drained' },
      { kind: 'groupClosed' },
      { kind: 'goodbye' },
      record(2),
    ]);
    expect(effects.slice(-5)).toEqual(['send leaving', 'askToRegroup', 'closeGroup', 'reportAvailable 1', 'exit']);
  });

  it('reports itself available once it has handed over its rows, without training', () => {
    const { effects } = told([{ kind: 'built' }, record(1), { kind: 'drained' }, { kind: 'groupClosed' }]);
    expect(effects.slice(-3)).toEqual(['form', 'closeGroup', 'reportAvailable 1']);
  });

  it('never reports itself available twice for a generation, and never returns to an earlier one', async () => {
    const generation = fc.nat(4);
    const events: fc.Arbitrary<MembershipEvent> = fc.oneof(
      generation.map(record),
      generation.map(ready),
      generation.map((g): MembershipEvent => ({ kind: 'commit', generation: g })),
      generation.map((g): MembershipEvent => ({ kind: 'abandon', generation: g, reason: '' })),
      generation.map((g): MembershipEvent => ({ kind: 'drain', generation: g })),
      fc.constantFrom<MembershipEvent>(
        { kind: 'drained' },
        { kind: 'groupClosed' },
        { kind: 'broken', rank: -1, reason: '' },
        finished,
      ),
    );
    await fc.assert(
      fc.property(fc.array(events, { maxLength: 60 }), (sequence) => {
        const { effects } = told([{ kind: 'built' }, ...sequence]);
        const reported = effects
          .filter((effect) => effect.startsWith('reportAvailable'))
          .map((text) => Number(text.split(' ')[1]));
        expect(reported).toEqual([...new Set(reported)].sort((a, b) => a - b));
      }),
    );
  });
});
