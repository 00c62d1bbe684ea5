import { workers } from './describe.ts';
import { candidatesOf } from './forming.ts';
import { countSetbacks, numToGrowBy } from './growing.ts';
import { workerRange } from './sharded-head.ts';
import { agreedPlan, type Decision, hasLeaver, isInGeneration, log, type MembershipState, send } from './state.ts';

/**
 * Asks all workers to end the generation after this step, so that a group with other members can form and no work is
 * lost.
 */
export function drain(state: MembershipState, nowMs: number, reason: string): Decision {
  const next: MembershipState = { ...state, phase: 'draining', sinceMs: nowMs, cause: reason };
  const { generation } = state;
  return { state: next, effects: [...drainOrders(next), log('generation drained', { generation, reason })] };
}

export function drainOrders(state: MembershipState, onlyId?: string): Decision['effects'] {
  const ranks = state.members.filter(isInGeneration);
  const body = { generation: state.generation, reason: state.cause, ...(hasLeaver(state) && { isUrgent: true }) };
  return ranks.filter(({ id }) => id === (onlyId ?? id)).map(({ id }) => send(id, 'drain', body));
}

/** Drains the generation to admit waiting workers, after `dwellMs` of training. */
export function drainForNewcomers(state: MembershipState, nowMs: number): Decision {
  const unchanged = { state, effects: [] };
  if (state.phase !== 'running' || state.stopping) return unchanged;
  // After the last step only evaluation and saving remain, so there is no step to drain after.
  if (state.step >= (agreedPlan(state)?.totalSteps ?? Infinity)) return unchanged;
  const numNew = numToGrowBy(state, candidatesOf(state, nowMs), nowMs);
  if (numNew <= 0) return unchanged;
  // A host that keeps dying with its shard would undo the same steps each time, so they are saved before it gets one.
  const savers = countSetbacks(state, nowMs) > 0 ? state.members.filter(({ rank }) => rank === 0) : [];
  const drained = drain(state, nowMs, `${workers(numNew)} more`);
  return { ...drained, effects: [...savers.map(({ id }) => send(id, 'checkpointWanted', {})), ...drained.effects] };
}

/** Keeps workers beyond the maximum as spares, and logs each of them once. */
export function keepSpares(state: MembershipState): Decision {
  const { phase, members } = state;
  const { max } = workerRange(state);
  if (phase !== 'running' || members.filter(isInGeneration).length < max) return { state, effects: [] };
  const waiting = members.filter(({ waitingReport, isLeaving }) => waitingReport !== null && !isLeaving);
  const reason = `the run already has its maximum of ${workers(max)}`;
  return {
    state: { ...state, spares: waiting.map(({ id }) => id) },
    effects: waiting
      .filter(({ id }) => !state.spares.includes(id))
      .map(({ join: { host, pid } }) => log('worker kept as spare', { host, pid, reason })),
  };
}
