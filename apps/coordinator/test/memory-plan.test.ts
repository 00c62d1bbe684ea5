import { describe, expect, it } from 'vitest';
import {
  type Decision,
  initialState,
  type MembershipState,
  type WorkerMessage,
} from '../src/cluster/membership/state.ts';
import { step } from '../src/cluster/membership/step.ts';
import { settingsOf } from './support/membership-events.ts';

const PLANS = [
  { numMicroBatches: 2, checkpointing: false },
  { numMicroBatches: 2, checkpointing: true },
  { numMicroBatches: 4, checkpointing: true },
];
const OUT_OF_MEMORY = 'CIRCLET_WORKER_OUT_OF_MEMORY';

function receive(state: MembershipState, id: string, message: WorkerMessage): Decision {
  return step(state, { kind: 'message', id, nowMs: 0, message });
}

function join(state: MembershipState, id: string): Decision {
  const body = { circletVersion: '1.0.0', host: id, pid: 1, slot: -1, instance: id };
  return receive(state, id, { kind: 'join', body });
}

function runOut(state: MembershipState, id: string, nextMemoryPlan: number): Decision {
  const body = { code: OUT_OF_MEMORY, message: 'ran out of memory', step: 0, userError: false, nextMemoryPlan };
  return receive(state, id, { kind: 'failed', body });
}

function sent({ effects }: Decision): string[] {
  return effects.flatMap((effect) => (effect.kind === 'send' ? `${effect.to} ${effect.message}` : []));
}

const start = initialState({ ...settingsOf(2), restartsWorkers: false, numMicroBatches: 2, memoryPlans: PLANS });
const joined = join(join(start, 'large').state, 'small').state;

it('sends all workers away, and gives them the plan of the smallest GPU when they rejoin', () => {
  const retry = runOut(joined, 'small', 2);
  expect(sent(retry)).toEqual(['large leftBehind', 'small leftBehind']);
  expect(join(retry.state, 'large').effects[0]).toMatchObject({
    body: { numMicroBatches: 4, memoryPlans: [PLANS[2]] },
  });
});

it('moves only once when two workers report the same plan', () => {
  const { state } = runOut(runOut(joined, 'small', 1).state, 'large', 1);
  expect(state).toMatchObject({ phase: 'forming', settings: { memoryPlans: PLANS.slice(1) } });
});

it('waits for all workers again after a failure in the first step', () => {
  const { state } = runOut({ ...joined, phase: 'running', hasTrained: true, generation: 1 }, 'small', 1);
  expect(state).toMatchObject({ phase: 'forming', hasTrained: false, generation: 1 });
});

it('keeps the plan once a step has been applied', () => {
  const trained = receive(joined, 'large', { kind: 'progress', body: { step: 0 } } as WorkerMessage).state;
  expect(runOut(trained, 'small', 1).state.settings.memoryPlans).toEqual([PLANS[0]]);
});

it('fails the run when no smaller plan is left', () => {
  const last = join(runOut(joined, 'small', 2).state, 'small').state;
  expect(runOut(last, 'small', 0).state.ended?.outcome).toMatchObject({ kind: 'failed', code: OUT_OF_MEMORY });
});

describe('a failure of XLA', () => {
  const xlaRetry = { memoryPlans: PLANS, hasStepped: false };
  const byDefault = { ...joined, settings: { ...joined.settings, xlaRetry } };
  const stepped = (state: MembershipState, step: number): MembershipState =>
    receive(state, 'large', { kind: 'progress', body: { step } } as WorkerMessage).state;
  function failXla(state: MembershipState, id: string): Decision {
    const body = { code: 'CIRCLET_TENSORFLOW_OPERATION', message: 'remedy', step: 0, userError: false };
    return receive(state, id, { kind: 'failed', body: { ...body, xlaPlatform: 'A100', summary: 'no engine' } });
  }

  it('restarts all workers without XLA and from the first memory plan, and does so once', () => {
    const lean = join(join(runOut(byDefault, 'small', 2).state, 'large').state, 'small').state;
    const retry = failXla(lean, 'small');
    expect(sent(retry)).toEqual(['large leftBehind', 'small leftBehind']);
    expect(retry.state.settings).toMatchObject({ recipe: start.settings.recipe, xlaFailure: { error: 'no engine' } });
    const rejoined = join(failXla(retry.state, 'large').state, 'large');
    expect(rejoined.effects[0]).toMatchObject({ body: { withoutXla: true, numMicroBatches: 2, memoryPlans: PLANS } });
    expect(failXla(rejoined.state, 'large').state.ended?.outcome).toMatchObject({ kind: 'failed' });
  });

  it("is retried until rank 0's second step, and never if the user has asked for XLA", () => {
    const states = [stepped(byDefault, 40), stepped(stepped(byDefault, 40), 41), joined];
    expect(states.map((state) => failXla(state, 'small').state.settings.withoutXla)).toEqual([
      true,
      undefined,
      undefined,
    ]);
  });

  it.each([
    { activity: 'compiling', line: 'F0000 00:00:1.0 7 priority_fusion.cc:90] Check failed: fused', isRetried: true },
    {
      activity: 'compiling',
      line: 'F0000 00:00:1.0 7 device_event_mgr.cc:226] Unexpected Event status: 1',
      isRetried: false,
    },
    { activity: 'compiling', line: 'Killed', isRetried: false },
    { activity: 'opening the data', line: 'F0000 00:00:1.0 7 env.cc:90] Check failed', isRetried: false },
  ])('is assumed for an abort in $activity with "$line": $isRetried', ({ activity, line, isRetried }) => {
    const hardware = { device: 'gpu', nativeBf16: true };
    const members = joined.members.map((member, slot) => ({
      ...member,
      activity,
      join: { ...member.join, slot, hardware },
    }));
    const local = { ...byDefault, members, settings: { ...byDefault.settings, restartsWorkers: true } };
    const { state } = step(local, { kind: 'exited', slot: 1, how: 'crashed', lastLines: [line], nowMs: 0 });
    expect(state.settings.withoutXla === true).toBe(isRetried);
    expect(state.restarts).toMatchObject([{ slot: 1, isStarted: false }]);
  });
});
