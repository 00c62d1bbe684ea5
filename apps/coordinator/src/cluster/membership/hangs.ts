import { hasCurrentWeights } from './disconnected.ts';
import { fail } from './ending.ts';
import { abandon, lose } from './losing.ts';
import {
  andThen,
  type Decision,
  isInGeneration,
  isTraining,
  type MembershipEvent,
  type MembershipState,
  type MemberState,
} from './state.ts';
import { restart } from './ticking.ts';

/** The run fails when it hangs this many times without gaining a step, because the cause is then not chance. */
const MAX_ATTEMPTS = 3;

type Standstill = Extract<MembershipEvent, { kind: 'standstill' }>;

/**
 * Handles a permanent hang of the generation, the current process group. Workers that are stuck are dropped, and if
 * none with weights remains, training restarts from the last checkpoint. If none is stuck, a message was lost, so the
 * group is formed again and repeats the step. `stuckRanks` is the stuck rank, `all`, or null for a lost message.
 */
export function onStandstill(state: MembershipState, event: Standstill): Decision {
  const { generation, late: stuckRanks, reason, nowMs } = event;
  // Outside training, only a hang of all workers counts.
  if (generation !== state.generation || (!isTraining(state) && stuckRanks !== 'all')) return { state, effects: [] };
  const stuck = state.members.filter((member) => isStuck(state, member, stuckRanks));
  if (stuckRanks !== null && stuck.length === 0) return { state, effects: [] };
  const { step, standstill: previousHang, lastCheckpoint } = state;
  const times = countHangsInRow(state);
  if (times >= MAX_ATTEMPTS) {
    const what =
      step === previousHang?.step
        ? `step ${step} has hung ${times} times`
        : `the run has hung ${times} times without lasting progress`;
    return fail(state, { code: 'CIRCLET_COORDINATOR_STANDSTILL', message: `${what}: ${reason}` });
  }
  const rollsBack = !weightsSurvive(state, new Set(stuck));
  const furthestStep = Math.max(step, previousHang?.step ?? 0);
  const standstill = { step: furthestStep, times, ...(rollsBack && { checkpoint: lastCheckpoint }) };
  const counted = { ...state, standstill };
  return stuckRanks === null ? abandon(counted, nowMs, reason) : drop(counted, stuck, event);
}

/** Counts the hangs since the run last made lasting progress, including this one. */
function countHangsInRow({ step, standstill: previousHang, lastCheckpoint }: MembershipState): number {
  if (previousHang === null) return 1;
  // A hang that rolled back stored the `lastCheckpoint` of that time, even if null. Any other left it undefined.
  const isUnsavedSinceRollback = previousHang.checkpoint === lastCheckpoint;
  return step <= previousHang.step || isUnsavedSinceRollback ? previousHang.times + 1 : 1;
}

function weightsSurvive({ settings, members }: MembershipState, dropped: ReadonlySet<MemberState>): boolean {
  // With a sharded head, every rank has weights that no other has.
  if (settings.hasShardedHead) return dropped.size === 0;
  return members.some((member) => !dropped.has(member) && hasCurrentWeights(member));
}

function isStuck(state: MembershipState, member: MemberState, stuckRanks: Standstill['late']): boolean {
  if (stuckRanks !== 'all') return isInGeneration(member) && member.rank === stuckRanks && !member.isDisconnected;
  // Between generations, the workers that are still starting count too.
  return state.phase === 'forming' ? member.waitingReport === null && member.finished === null : isInGeneration(member);
}

/** Drops workers, and replaces local processes at once. Otherwise they would rejoin with the thread or decoder that is stuck. */
function drop(state: MembershipState, stuck: readonly MemberState[], event: Standstill): Decision {
  const { late: stuckRanks, reason, nowMs } = event;
  const loss = {
    code: 'CIRCLET_COORDINATOR_WORKER_LOST',
    how: `was dropped: ${reason}`,
    isGone: false,
    isShared: stuckRanks === 'all',
  };
  let decision: Decision = { state, effects: [] };
  for (const member of stuck) decision = andThen(decision, (next) => lose(next, member, nowMs, loss));
  const slots = new Set(stuck.map(({ join }) => join.slot));
  return andThen(decision, (next) => {
    // `lose` has scheduled the restarts of local workers. This makes them due at once.
    const restarts = next.restarts.map((each) => (slots.has(each.slot) ? { ...each, atMs: nowMs } : each));
    return restart({ ...next, restarts }, nowMs);
  });
}
