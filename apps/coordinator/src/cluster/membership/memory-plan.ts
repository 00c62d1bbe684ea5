import type { ControlBodies } from '@circlet/protocol';
import { dividesAnew, largestMicroBatch } from '@circlet/recipe/internal';
import { describe, describePlace } from './describe.ts';
import { abandon } from './losing.ts';
import { withoutMember } from './members.ts';
import type { MembershipSettings } from './settings.ts';
import { hasLargerShards } from './sharded-head.ts';
import {
  andThen,
  type Decision,
  type Effect,
  type Failure,
  log,
  type MembershipState,
  type MemberState,
  send,
} from './state.ts';

const OUT_OF_MEMORY = 'CIRCLET_WORKER_OUT_OF_MEMORY';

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
  const { numMicroBatches, checkpointing } = plan;
  const reason = `a worker on ${describePlace(join)} ${summary || message}`;
  const chosen = log('memory plan chosen', {
    microBatches: numMicroBatches,
    activationCheckpointing: checkpointing,
    reason,
  });
  return startOver(state, { ...settings, numMicroBatches, memoryPlans }, reason, chosen);
}

/**
 * Forms the generation again with other micro-batches, which later generations use too. They get smaller if they do not
 * fit. If the model fails on their size, the run deals out its planned ones, and workers without one wait as spares.
 */
export function onShareFailed(
  state: MembershipState,
  reporter: MemberState,
  nowMs: number,
  { generation, reason: problem, needsPlannedSize }: ControlBodies['suspect'],
): Decision {
  const { settings, prepared } = state;
  const { shares, numMicroBatches } = settings;
  // Several ranks usually report the same generation.
  if (generation !== prepared?.generation || shares === undefined || shares.keepsPlannedSize === true)
    return { state, effects: [] };
  const workers = prepared.members.length;
  const formWith = (next: MembershipSettings, event: string, fields: object, cause: string): Decision => {
    const microBatchSize = largestMicroBatch(shares.globalBatch, next, workers);
    // A peer may have reported the group as broken, which is no fault of the network.
    const changed = { ...state, settings: next, failedGroups: undefined };
    const effects = [log(event, { workers, microBatchSize, ...fields })];
    return andThen({ state: changed, effects }, (updated) => abandon(updated, nowMs, cause));
  };
  if (needsPlannedSize === true) {
    const fields = { microBatches: numMicroBatches, reason: `${describe(reporter)} failed on its share: ${problem}` };
    const maxWorkers = Math.min(settings.maxWorkers, numMicroBatches);
    const fixed = { ...settings, maxWorkers, shares: { ...shares, keepsPlannedSize: true } };
    return formWith(fixed, 'micro-batches fixed', fields, 'the model needs its planned micro-batches');
  }
  if (prepared.shares?.tooLarge !== shares.tooLarge || !dividesAnew(shares, workers)) return { state, effects: [] };
  const tooLarge = largestMicroBatch(shares.globalBatch, settings, workers);
  const reason = `with ${tooLarge} images at once, ${describe(reporter)} ${problem}`;
  const reduced = { ...settings, shares: { ...shares, tooLarge } };
  return formWith(reduced, 'micro-batches reduced', { reason }, 'the micro-batches were too large');
}

/** Makes the run wait for more workers, because a step with a shard of the head does not fit. The workers keep their rows. */
export function onHeadTooLarge(
  state: MembershipState,
  reporter: MemberState,
  nowMs: number,
  { generation }: ControlBodies['suspect'],
): Decision {
  const size = state.prepared?.members.length ?? Infinity;
  if (generation !== state.generation || !hasLargerShards(state, size)) return { state, effects: [] };
  const short = needingMoreThan(state, reporter, size);
  return abandon(short, nowMs, short.lastFailure.message);
}

/**
 * Makes the run wait for more workers, if one has failed for lack of memory with a larger shard of the head than any
 * that has trained. That worker has lost its rows, and joins again. It returns null for any other failure.
 */
export function retryWithMoreWorkers(
  state: MembershipState,
  member: MemberState,
  nowMs: number,
  code: string,
): Decision | null {
  const size = state.prepared?.members.length ?? Infinity;
  if (code !== OUT_OF_MEMORY || member.rank < 0 || !hasLargerShards(state, size)) return null;
  const short = needingMoreThan(withoutMember(state, member.id), member, size);
  const reason = short.lastFailure.message;
  const dropped = { state: short, effects: [send(member.id, 'leftBehind', { reason })] };
  return andThen(dropped, (next) => abandon(next, nowMs, reason));
}

function needingMoreThan(
  state: MembershipState,
  member: MemberState,
  size: number,
): MembershipState & { lastFailure: Failure } {
  const message = `${describe(member)} ran out of memory, so the sharded head needs more workers than ${size} (--min-workers=${size + 1} spares this attempt)`;
  // A peer may have reported the group as broken, which is no fault of the network.
  return { ...state, tooFewForHead: size, lastFailure: { code: OUT_OF_MEMORY, message }, failedGroups: undefined };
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
