import type { ControlBodies } from '@circlet/protocol';
import { dataDisagreement, type Disagreement, withCheckedCopies } from './data-agreement.ts';
import { ASKED } from './describe.ts';
import { end, stopMessages } from './ending.ts';
import { drainForLeavers, refuse } from './joining.ts';
import { abandon } from './losing.ts';
import { withMember, withoutMember } from './members.ts';
import {
  andThen,
  type Decision,
  hasLeaver,
  isInGeneration,
  isPreparing,
  log,
  type MembershipState,
  type MemberState,
  send,
} from './state.ts';

type ReadyMember = MemberState & { readonly ready: ControlBodies['ready'] };
/** A generation's members in the order of their ranks, once all are ready. */
type ReadyGroup = [ReadyMember, ...ReadyMember[]];

/**
 * Handles a worker's `ready` message in the coordinator's state machine. A generation starts to train, or is committed,
 * once all members are ready and agree on the data, the step and the compiled graphs.
 */
export function onReady(
  state: MembershipState,
  member: MemberState,
  nowMs: number,
  ready: ControlBodies['ready'],
): Decision {
  if (state.phase !== 'preparing' || ready.generation !== state.generation || !isInGeneration(member)) {
    return { state, effects: [] };
  }
  const updated = withMember(state, { ...member, ready, isOutdated: false });
  const isAwaited = (other: MemberState): boolean => other.ready === null && isInGeneration(other);
  if (updated.members.some(isAwaited)) return { state: updated, effects: [] };
  const groupMembers = updated.members.filter(isInGeneration).sort((a, b) => a.rank - b.rank) as ReadyGroup;
  // A generation that only saves runs no step, so it also takes the shard of a worker that was refused.
  if (isPreparing(state, 'save')) return commit(updated, nowMs, groupMembers);
  const otherData = dataDisagreement(updated, groupMembers);
  if (otherData !== null) return onDisagreement(updated, nowMs, otherData);
  const [first, ...others] = groupMembers.toSorted((a, b) => Number(b.hasTrained) - Number(a.hasTrained)) as ReadyGroup;
  // Workers with other data get no state, so their steps differ from those of all others.
  const hasOtherData = ({ ready }: ReadyMember): number =>
    Number(ready.dataFingerprint !== first.ready.dataFingerprint);
  for (const other of others.sort((a, b) => hasOtherData(b) - hasOtherData(a))) {
    const difference = describeDisagreement(first.ready, other.ready);
    if (difference === null) continue;
    const message = `rank ${first.rank} on ${first.join.host} and rank ${other.rank} on ${other.join.host} ${difference}`;
    return onDisagreement(updated, nowMs, { members: [other], message }, /* hasMovedRows */ hasOtherData(other) === 0);
  }
  // The workers of a hand-over report that they are ready only if they have found that their data differs.
  return isPreparing(state, 'handOver') ? abandon(updated, nowMs, state.cause) : commit(updated, nowMs, groupMembers);
}

/** Starts training in the prepared process group, once all of its ranks are ready and agree. */
function commit(state: MembershipState, nowMs: number, groupMembers: ReadyGroup): Decision {
  const { generation, hasTrained: hasRunTrainedBefore } = state;
  const members = state.members.map((member) =>
    isInGeneration(member) ? { ...member, hasTrained: true, quarantinedUntilMs: 0 } : markOutdated(member),
  );
  // The step goes backwards if all workers have restored a checkpoint.
  const { firstStep: step, numClasses } = groupMembers[0].ready;
  const running: MembershipState = {
    ...state,
    phase: 'running',
    members,
    step,
    numClasses,
    hasTrained: true,
    sinceMs: nowMs,
    failedGroups: hasRunTrainedBefore ? state.failedGroups : undefined,
    data: withCheckedCopies(state, groupMembers),
  };
  const reason = 'all workers are ready and agree';
  const purpose = isPreparing(state, 'save') && { onlySaves: true };
  const committed: Decision = {
    state: running,
    effects: [
      ...groupMembers.map(({ id }) => send(id, 'commit', { generation })),
      hasRunTrainedBefore
        ? log('generation committed', { generation, workers: groupMembers.length, step, reason, ...purpose })
        : log('training started', { workers: groupMembers.length, reason }),
      ...(state.stopping ? stopMessages(running) : []),
    ],
  };
  // A member of the first generation may have asked to leave meanwhile. It does so after a step.
  const mustDrain = hasLeaver(state) && !state.stopping;
  return mustDrain ? andThen(committed, (next) => drainForLeavers(next, nowMs, ASKED)) : committed;
}

/** A worker outside the new group misses its steps. Its last report then stops offering its weights. */
function markOutdated(member: MemberState): MemberState {
  if (member.waitingReport?.hasState !== true) return member;
  return { ...member, isOutdated: true, waitingReport: { ...member.waitingReport, hasState: false } };
}

/** Refuses new workers whose data, step or graphs differ. Before the first step, a difference ends the run. */
function onDisagreement(
  state: MembershipState,
  nowMs: number,
  { members, message }: Disagreement,
  hasMovedRows: boolean = false,
): Decision {
  const code = 'CIRCLET_COORDINATOR_PLANS_DIFFER';
  // A member's `hasTrained` is about that worker, and the state's is about the whole run.
  if (!state.hasTrained || members.some(({ hasTrained }) => hasTrained)) {
    return end(state, { kind: 'failed', code, userError: true, message }, message);
  }
  const { holders, source } = state.prepared ?? {};
  const turnAway = (next: MembershipState, member: MemberState): Decision => {
    const { id, join, rank } = member;
    const mayBeNeeded = holders === undefined ? rank === source : hasMovedRows || holders.includes(rank);
    if (!mayBeNeeded) return refuse(withoutMember(next, id), id, join, code, message);
    return {
      state: withMember(next, { ...member, ready: null, isLeaving: true, refusal: { code, message } }),
      effects: [log('worker refused', { host: join.host, pid: join.pid, code, reason: message })],
    };
  };
  const refused = members.reduce<Decision>(
    (decision, member) => andThen(decision, (next) => turnAway(next, member)),
    // No rank counts as ready, because none may have taken its new shard of the head.
    { state: { ...state, members: state.members.map((member) => ({ ...member, ready: null })) }, effects: [] },
  );
  return andThen(refused, (next) => abandon(next, nowMs, message));
}

function describeDisagreement(a: ControlBodies['ready'], b: ControlBodies['ready']): string | null {
  if (a.dataFingerprint !== b.dataFingerprint) return 'see different data. Give all hosts the same files';
  if (a.firstBatch !== b.firstBatch || a.firstStep !== b.firstStep) {
    return `are at steps ${a.firstStep} and ${b.firstStep}. Report this as a bug`;
  }
  return a.planHash === b.planHash
    ? null
    : 'have compiled different graphs. Install the same release of circlet and TensorFlow on all hosts. ' +
        'With bf16, either all hosts or none must support it natively';
}
