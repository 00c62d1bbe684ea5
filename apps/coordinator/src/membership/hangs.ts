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
 * Handles a permanent hang (standstill) of the generation, the current process group. Workers that are stuck are
 * dropped, and if none with weights remains, training restarts from the last checkpoint. If none is stuck, a message was
 * lost, so the group is formed again and repeats the step. `late` is the stuck rank, `all`, or null for a lost message.
 */
export function onStandstill(state: MembershipState, event: Standstill): Decision {
  const { generation, late, reason, nowMs } = event;
  if (generation !== state.generation || (!isTraining(state) && late !== 'all')) return { state, effects: [] };
  const stuck = state.members.filter((member) => isStuck(state, member, late));
  if (late !== null && stuck.length === 0) return { state, effects: [] };
  const { step, standstill: last, lastCheckpoint, settings } = state;
  // A hang repeats the last one if the run has got no further, or has saved nothing since that one rolled it back.
  const isRepeat = last !== null && (step <= last.step || last.checkpoint === lastCheckpoint);
  const times = isRepeat ? last.times + 1 : 1;
  if (times >= MAX_ATTEMPTS) {
    const what =
      step === last?.step
        ? `step ${step} has hung ${times} times`
        : `the run has hung ${times} times without lasting progress`;
    return fail(state, { code: 'CIRCLET_COORDINATOR_STANDSTILL', message: `${what}: ${reason}` });
  }
  const dropped = new Set(stuck);
  // With a sharded head (`hasFixedSize`), every rank has weights that no other has.
  const keepsWeights = settings.hasFixedSize
    ? stuck.length === 0
    : state.members.some((member) => !dropped.has(member) && hasCurrentWeights(member));
  const standstill = {
    step: Math.max(step, last?.step ?? 0),
    times,
    ...(!keepsWeights && { checkpoint: lastCheckpoint }),
  };
  const counted = { ...state, standstill };
  return late === null ? abandon(counted, nowMs, reason) : drop(counted, stuck, event);
}

function isStuck(state: MembershipState, member: MemberState, late: Standstill['late']): boolean {
  if (late !== 'all') return isInGeneration(member) && member.rank === late && !member.isDisconnected;
  // Between generations, the workers that are still starting count too.
  return state.phase === 'forming' ? member.waitingReport === null && member.finished === null : isInGeneration(member);
}

/** Drops workers, and replaces local processes at once. Otherwise they would rejoin with the thread or decoder that is stuck. */
function drop(state: MembershipState, stuck: readonly MemberState[], { late, reason, nowMs }: Standstill): Decision {
  const loss = {
    code: 'CIRCLET_COORDINATOR_WORKER_LOST',
    how: `was dropped: ${reason}`,
    isGone: false,
    isShared: late === 'all',
  };
  let decision: Decision = { state, effects: [] };
  for (const member of stuck) decision = andThen(decision, (next) => lose(next, member, nowMs, loss));
  const slots = new Set(stuck.map(({ join }) => join.slot));
  return andThen(decision, (next) => {
    const restarts = next.restarts.map((each) => (slots.has(each.slot) ? { ...each, atMs: nowMs } : each));
    return restart({ ...next, restarts }, nowMs);
  });
}
