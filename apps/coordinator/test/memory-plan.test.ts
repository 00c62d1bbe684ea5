import { expect, it } from 'vitest';
import {
  type Decision,
  initialState,
  type MembershipState,
  type WorkerMessage,
} from '../src/cluster/membership/state.ts';
import { step } from '../src/cluster/membership/step.ts';
import { settingsOf } from './support/scenario.ts';

const PLANS = [
  { numShards: 2, checkpointing: false },
  { numShards: 2, checkpointing: true },
  { numShards: 4, checkpointing: true },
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

const start = initialState({ ...settingsOf(2), restartsWorkers: false, numShards: 2, memoryPlans: PLANS });
const joined = join(join(start, 'large').state, 'small').state;

it('sends all workers away, and gives them the plan of the smallest GPU when they rejoin', () => {
  const retry = runOut(joined, 'small', 2);
  expect(sent(retry)).toEqual(['large leftBehind', 'small leftBehind']);
  expect(join(retry.state, 'large').effects[0]).toMatchObject({ body: { numShards: 4, memoryPlans: [PLANS[2]] } });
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
