import { isQuarantined } from '../membership/forming.ts';
import { workerRange } from '../membership/sharded-head.ts';
import { removedMembers } from '../membership/members.ts';
import { isInGeneration, isTraining, type MembershipState, type MemberState } from '../membership/state.ts';
import { isEvaluating } from '../membership/timeouts.ts';

/** What a run is doing, as Prometheus is told. The last five states are final. A `preempted` job on `--hosts` or Kubernetes waits to be restarted, and a `resumed` one continues on another node. */
export type RunState =
  | 'rendezvous'
  | 'waiting'
  | 'starting'
  | 'compiling'
  | 'training'
  | 'validating'
  | 'stalled'
  | 'stopping'
  | 'complete'
  | 'stopped'
  | 'preempted'
  | 'failed'
  | 'resumed';

export function runStateOf(state: MembershipState, isHung: boolean): RunState {
  const { ended, stopping, givenUp, members } = state;
  if (ended !== null) return ended.outcome.kind === 'cancelled' ? 'stopped' : ended.outcome.kind;
  // A run that gives up also stops to save a checkpoint, but nobody asked it to.
  if (stopping && givenUp === null) return 'stopping';
  const admitted = members.filter((member) => !isQuarantined(state, member, member.lastHeartbeatMs));
  if (numConnected({ ...state, members: admitted }) < numRequired(state)) return 'waiting';
  if (isHung) return 'stalled';
  if (!isTraining(state)) return 'starting';
  const activities = members.filter(isInGeneration).map(({ activity }) => activity);
  if (activities.some(isEvaluating)) return 'validating';
  return activities.includes('compiling') ? 'compiling' : 'training';
}

/** Counts the workers that the coordinator can reach. One that has finished may disconnect without being missed. */
export function numConnected({ members }: MembershipState): number {
  return members.filter(({ isDisconnected, finished }) => !isDisconnected || finished !== null).length;
}

/** Returns how many workers the run should have, and how many of them do not train. `numWanted` is from `nextNumWanted`. */
export function countMissing(state: MembershipState, numWanted: number): { wanted: number; missing: number } {
  const numWorking = state.members.filter((member) => isWorking(state, member)).length;
  // A further worker is wanted from its first step, or from the quarantine that keeps it from one.
  const numKeptOut = state.members.filter((member) => isKeptOut(state, member)).length;
  const numOffered = state.hasTrained ? Math.min(numWorking + numKeptOut, state.settings.maxWorkers) : 0;
  const wanted = Math.max(numWanted, numRequired(state), numOffered);
  return { wanted, missing: Math.max(0, wanted - numWorking) };
}

/**
 * Tells whether a worker does its share of the run, and so is not missing. Being connected is enough only during the
 * job's start. Between two process groups, those count that have trained in the last one, until a new one fails.
 */
export function isWorking(state: MembershipState, member: MemberState): boolean {
  if (member.finished !== null) return true;
  if (member.isDisconnected || isKeptOut(state, member) || (state.failedGroups?.times ?? 0) > 0) return false;
  return !state.hasTrained || (member.hasTrained && member.rank >= 0);
}

/** Tells whether a worker is quarantined, or has not trained since a broken link got it quarantined. */
export function isKeptOut(state: MembershipState, member: MemberState): boolean {
  return member.quarantinedUntilMs > 0 || isQuarantined(state, member, member.lastHeartbeatMs);
}

/** Returns the number of workers without which the run cannot train. */
function numRequired(state: MembershipState): number {
  return state.hasTrained ? workerRange(state).min : state.settings.numWorkers;
}

/**
 * Returns how many workers the run should have after a change. The number rises when more workers train, and falls when
 * one is asked to leave. A lost worker does not change it.
 */
export function nextNumWanted(numWanted: number, before: MembershipState, after: MembershipState): number {
  const numLeft = removedMembers(before, after).filter(({ isLeaving, hasTrained }) => isLeaving && hasTrained).length;
  const hasStarted = isTraining(after) && !isTraining(before);
  const numTraining = hasStarted ? after.members.filter(isInGeneration).length : 0;
  return Math.min(Math.max(numWanted - numLeft, numTraining), after.settings.maxWorkers);
}
