import type { ControlBodies } from '@circlet/protocol';
import { dividesAnew, largestMicroBatch } from '@circlet/recipe/internal';
import { describe, describePlace } from './describe.ts';
import { abandon } from './losing.ts';
import type { MembershipSettings } from './settings.ts';
import { andThen, type Decision, type Effect, log, type MembershipState, type MemberState, send } from './state.ts';

/**
 * Moves the run to a memory plan that needs less GPU memory, if a worker runs short before the first optimizer step. A
 * plan sets the number of micro-batches and activation checkpointing. All workers must use one plan, so the message
 * `leftBehind` tells each to join again and get the new one. The worker with the least memory therefore decides,
 * whatever the order in which they arrive.
 *
 * @returns Null if the failure has another cause, or no smaller plan is left.
 */
export function retryWithLessMemory(
  state: MembershipState,
  { join }: MemberState,
  { message, summary, nextMemoryPlan: nextPlanIndex = 0 }: ControlBodies['failed'],
): Decision | null {
  const { settings, stopping } = state;
  // The list runs from the plan in use to the smallest, so index 0 means that the worker proposes no change.
  const memoryPlans = settings.memoryPlans?.slice(nextPlanIndex) ?? [];
  const [plan] = memoryPlans;
  if (nextPlanIndex === 0 || plan === undefined || stopping) return null;
  const { numShards, checkpointing } = plan;
  const reason = `a worker on ${describePlace(join)} ${summary || message}`;
  const chosen = log('memory plan chosen', { microBatches: numShards, activationCheckpointing: checkpointing, reason });
  return startOver(state, { ...settings, numShards, memoryPlans }, reason, chosen);
}

/**
 * Forms the generation again with smaller micro-batches, because those of its number of workers do not fit. The workers
 * keep their weights, and later generations avoid that size too.
 */
export function onShareTooLarge(
  state: MembershipState,
  reporter: MemberState,
  nowMs: number,
  { generation, reason: shortage }: ControlBodies['suspect'],
): Decision {
  const { settings, prepared } = state;
  const shares = prepared?.shares;
  // Several ranks usually report the same generation.
  if (generation !== prepared?.generation || shares === undefined || shares.tooLarge !== settings.shares?.tooLarge)
    return { state, effects: [] };
  const workers = prepared.members.length;
  if (!dividesAnew(settings.shares, workers)) return { state, effects: [] };
  const tooLarge = largestMicroBatch(shares.globalBatch, settings, workers);
  const next = { ...settings, shares: { ...shares, tooLarge } };
  const reason = `with ${tooLarge} images at once, ${describe(reporter)} ${shortage}`;
  const microBatchSize = largestMicroBatch(shares.globalBatch, next, workers);
  const shrunk = {
    // A peer may have reported the group as broken, which is no fault of the network.
    state: { ...state, settings: next, failedGroups: undefined },
    effects: [log('micro-batches reduced', { workers, microBatchSize, reason })],
  };
  return andThen(shrunk, (updated) => abandon(updated, nowMs, 'the micro-batches were too large'));
}

/**
 * Makes the run deal out its planned micro-batches from now on, because the model fails on another size. The workers keep
 * their weights. Those for which no micro-batch is left wait as spares.
 */
export function onShareUnsupported(
  state: MembershipState,
  reporter: MemberState,
  nowMs: number,
  { generation, reason: error }: ControlBodies['suspect'],
): Decision {
  const { settings, prepared } = state;
  const { shares, numShards } = settings;
  if (generation !== prepared?.generation || shares === undefined || shares.keepsPlannedSize === true)
    return { state, effects: [] };
  const workers = prepared.members.length;
  const maxWorkers = Math.min(settings.maxWorkers, numShards);
  const next = { ...settings, maxWorkers, shares: { ...shares, keepsPlannedSize: true } };
  const microBatchSize = largestMicroBatch(shares.globalBatch, next, workers);
  const reason = `${describe(reporter)} failed on its share: ${error}`;
  const fixed = {
    state: { ...state, settings: next, failedGroups: undefined },
    effects: [log('micro-batches fixed', { workers, microBatches: numShards, microBatchSize, reason })],
  };
  return andThen(fixed, (updated) => abandon(updated, nowMs, 'the model needs its planned micro-batches'));
}

/** Tells all workers to join again, so that they get these settings. They lose their weights. */
export function startOver(
  state: MembershipState,
  settings: MembershipSettings,
  reason: string,
  event: Effect,
): Decision {
  return {
    // Clearing `hasTrained` makes the run wait for all workers, not just for `minWorkers`.
    state: { ...state, phase: 'forming', members: [], hasTrained: false, cause: '', settings },
    effects: [...state.members.map(({ id }) => send(id, 'leftBehind', { reason })), event],
  };
}

/** Drops the smaller plans once a step is applied, because a retry would then discard training. */
export function withFinalMemoryPlan(state: MembershipState): MembershipState {
  const { memoryPlans = [] } = state.settings;
  if (memoryPlans.length <= 1) return state;
  return { ...state, settings: { ...state.settings, memoryPlans: memoryPlans.slice(0, 1) } };
}
