import type { WorkerFacts, WorkerState } from '@circlet/dashboard';
import type { ControlBodies } from '@circlet/protocol';
import { removedMembers } from '../membership/members.ts';
import { isInGeneration, type MembershipState, type MemberState, countRemaining } from '../membership/state.ts';

/**
 * The dashboard's table of workers. A lost worker stays in it for a while, so that the user notices. A "generation" is
 * the current process group. To "drain" a worker is to let it leave that group cleanly after a step.
 */
export interface WorkerList {
  receive(id: string, heartbeat: ControlBodies['heartbeat']): void;
  changed(before: MembershipState, after: MembershipState): void;
  list(state: MembershipState): readonly WorkerFacts[];
}

const LOST_SHOWN_MS = 20_000;
const MAX_LOST = 16;

export function workerList(nowMs: () => number): WorkerList {
  const heartbeats = new Map<string, ControlBodies['heartbeat']>();
  const devices = new Map<string, string>();
  let lost: readonly { readonly row: WorkerFacts; readonly atMs: number }[] = [];
  const rowOf = (member: MemberState, state: MembershipState, canSpare: boolean): WorkerFacts => {
    const { id, rank, join, ready, activity } = member;
    const heartbeat = heartbeats.get(id);
    return {
      id,
      rank: member.hasTrained || isInGeneration(member) ? rank : -1,
      host: join.host,
      pid: join.pid,
      state: stateOf(member, state),
      step: heartbeat?.step ?? 0,
      phase: activity,
      // `shareDone` is the completed fraction of a phase, and holds only for the phase that the heartbeat names.
      shareDone: heartbeat?.phase === activity ? Math.min(1, heartbeat.shareDone) : 0,
      memoryBytes: heartbeat?.residentBytes ?? 0,
      device: ready?.engine ?? devices.get(id) ?? '',
      canDrain: canSpare && isInGeneration(member) && !member.isLeaving,
    };
  };
  return {
    receive: (id, heartbeat) => void heartbeats.set(id, heartbeat),
    changed(before, after) {
      // A member names its device when it is ready, and the state drops that when the generation ends.
      if (before.phase !== after.phase) {
        for (const { id, ready } of [...before.members, ...after.members])
          if (ready !== null) devices.set(id, ready.engine);
      }
      for (const member of removedMembers(before, after)) {
        const row = rowOf(member, before, false);
        heartbeats.delete(member.id);
        devices.delete(member.id);
        if (member.isLeaving || after.phase === 'ended' || mustAllRejoin(before, after)) continue;
        lost = [...lost, { row: { ...row, state: 'lost' as const }, atMs: nowMs() }].slice(-MAX_LOST);
      }
    },
    list(state) {
      const now = nowMs();
      lost = lost.filter(({ atMs }) => now - atMs < LOST_SHOWN_MS);
      const canSpare = canSpareOne(state);
      const present = state.members.map((member) => rowOf(member, state, canSpare));
      // Workers without a rank (−1) come last. Ties are tested first, because Infinity − Infinity is NaN.
      const order = ({ rank }: WorkerFacts): number => (rank < 0 ? Infinity : rank);
      return [...present, ...lost.map(({ row }) => row)].sort((a, b) =>
        order(a) === order(b) ? 0 : order(a) - order(b),
      );
    },
  };
}

/** All workers leave and join again when the recipe changes, or the memory plan in use, which is the list's first. */
function mustAllRejoin({ settings: before }: MembershipState, { settings: after }: MembershipState): boolean {
  return after.recipe !== before.recipe || after.memoryPlans?.[0] !== before.memoryPlans?.[0];
}

function stateOf(member: MemberState, { phase }: MembershipState): WorkerState {
  if (member.finished !== null) return 'finished';
  if (member.isLeaving) return 'leaving';
  if (isInGeneration(member)) return phase === 'preparing' ? 'joining' : 'training';
  // A worker has a `waitingReport` once it has said that it can enter the next generation.
  return member.waitingReport === null ? 'joining' : 'waiting';
}

/** Returns whether the run could drain one of its workers now and still have enough. */
function canSpareOne(state: MembershipState): boolean {
  const { members, settings, stopping, phase } = state;
  const one = members.find((member) => isInGeneration(member) && !member.isLeaving);
  const isDrainable = one !== undefined && phase === 'running' && !stopping;
  return isDrainable && countRemaining(state, one.id) >= settings.minWorkers;
}
