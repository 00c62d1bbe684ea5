import { hasCurrentWeights } from './disconnected.ts';
import { fail } from './ending.ts';
import { abandon, isLocalWorker, lose } from './losing.ts';
import { type Decision, isInGeneration, isTraining, type MembershipEvent, type MembershipState } from './state.ts';

/** The run fails when the same step hangs this many times, because lost messages are then not a matter of chance. */
const MAX_ATTEMPTS = 3;

type Standstill = Extract<MembershipEvent, { kind: 'standstill' }>;

/**
 * Handles a permanent hang (standstill) of the generation, the current process group. If one rank is `late` and blocks
 * the others, it is dropped. Otherwise a message was lost, so the group is formed again and repeats the step.
 */
export function onStandstill(state: MembershipState, event: Standstill): Decision {
  const { generation, late, reason, nowMs } = event;
  if (!isTraining(state) || generation !== state.generation) return { state, effects: [] };
  if (late !== null) return dropLateRank(state, late, reason, nowMs);
  const { step, standstill } = state;
  const times = standstill?.step === step ? standstill.times + 1 : 1;
  if (times >= MAX_ATTEMPTS) {
    const code = 'CIRCLET_COORDINATOR_STANDSTILL';
    return fail(state, code, `step ${step} has hung ${times} times: ${reason}`);
  }
  return abandon({ ...state, standstill: { step, times } }, nowMs, reason);
}

/** Drops the hanging worker of rank `late`, if the others can continue without it or the coordinator restarts it. */
function dropLateRank(state: MembershipState, late: number, reason: string, nowMs: number): Decision {
  const { settings } = state;
  const member = state.members.find((other) => isInGeneration(other) && other.rank === late);
  const others = state.members.filter((other) => other !== member && !other.isAway && hasCurrentWeights(other));
  if (member === undefined || member.isAway) return { state, effects: [] };
  if (others.length < (isLocalWorker(state, member) ? 1 : settings.minWorkers)) return { state, effects: [] };
  const code = 'CIRCLET_COORDINATOR_WORKER_LOST';
  return lose(state, member, nowMs, { code, how: `was dropped: ${reason}`, isGone: false });
}
