import { withResumeHint } from './describe.ts';
import { hasCurrentWeights } from './disconnected.ts';
import { isWriting } from './former-writer.ts';
import { mayHoldWholeHead } from './sharded-head.ts';
import {
  type Decision,
  type Effect,
  type Failure,
  isInGeneration,
  isTraining,
  log,
  type MembershipState,
  type Outcome,
  send,
} from './state.ts';

/** Ends the run, and sends the reason to every unfinished worker except `culprit`, the one that caused the end. */
export function end(state: MembershipState, outcome: Outcome, reason: string, culprit?: string): Decision {
  const others = state.members.filter((member) => member.id !== culprit && member.finished === null);
  return {
    state: { ...state, phase: 'ended', ended: { outcome, reason } },
    effects: [...others.map(({ id }) => send(id, 'abort', { reason })), { kind: 'end', outcome }],
  };
}

/** Ends the run as failed, with a message that says how to resume it. */
export function fail(state: MembershipState, failure: Failure, culprit?: string): Decision {
  const message = withResumeHint(failure.message, state);
  return end(state, { kind: 'failed', ...failure, userError: false, message }, message, culprit);
}

/** Returns the last failure with `more` appended, as the error that ends the run. */
export function failureWith({ lastFailure }: MembershipState, more: string): Failure {
  const failure = lastFailure ?? { code: 'CIRCLET_COORDINATOR_WORKER_LOST', message: 'all workers have left' };
  return { ...failure, message: `${failure.message}; ${more}` };
}

/** Handles a stop request. The workers all-reduce it as a flag at the end of each step, so all stop after the same one. */
export function onStop(state: MembershipState, reason: string): Decision {
  if (!state.hasTrained) return end(state, { kind: 'cancelled', reason }, reason);
  if (state.stopping) return { state, effects: [] };
  const isStopTooLate = hasNothingToSave(state);
  // Only what fails from now on makes this stop fail, or counts against a link.
  const stopping = {
    ...state,
    stopping: true,
    isStopTooLate,
    cause: reason,
    lastFailure: null,
    failedGroups: undefined,
  };
  // Between generations, the next one is formed to save.
  const orders = isTraining(state) ? stopMessages(stopping) : [];
  return {
    state: stopping,
    effects: isStopTooLate ? [] : [...orders, log('stopping after this step', { reason })],
  };
}

/**
 * Ends a stop whose workers lack some of the weights, once a checkpoint that has all its rows is finished. The stop has
 * failed only if it has lost a worker that it needed to save its step.
 */
export function endStopWithoutWeights(state: MembershipState, nowMs: number): Decision {
  const { cause: reason, givenUp, lastFailure, settings } = state;
  if (state.members.some(isWriting) && nowMs - state.sinceMs < settings.buildingSilenceMs)
    return { state, effects: [] };
  if (givenUp !== null) return fail(state, givenUp);
  const isBlameless = lastFailure === null || state.isStopTooLate === true || state.savedStep === state.step;
  if (isBlameless) return end(state, { kind: 'cancelled', reason }, reason);
  const needed = settings.hasShardedHead ? 'all shards of the head' : 'a worker with the weights';
  return fail(state, failureWith(state, `the run has stopped without a new checkpoint, which needs ${needed}`));
}

/** Tells the user what a stop in this state will save. */
export function describeStop(state: MembershipState): string {
  if (!state.hasTrained) return 'Nothing is trained yet.';
  if (!hasNothingToSave(state)) return 'The run finishes this step and saves a checkpoint.';
  return state.members.some(isWriting) ? 'The run finishes its last checkpoint.' : 'The run has nothing to save.';
}

/** Tells whether weights have gone with a worker, so that the run's last checkpoint is all that it has. */
export function hasNothingToSave(state: MembershipState): boolean {
  const { members, settings } = state;
  if (isTraining(state) || members.some(({ finished }) => finished !== null)) return false;
  if (settings.hasShardedHead) return !mayHoldWholeHead(state);
  return !members.some((member) => member.rank >= 0 || hasCurrentWeights(member));
}

export function stopMessages({ members, cause }: MembershipState): Effect[] {
  return members.filter(isInGeneration).map(({ id }) => send(id, 'stop', { reason: cause }));
}

/** Ends the run once every member of the current generation has reported that it has finished. */
export function concludeIfFinished(state: MembershipState): Decision {
  // Only rank 0 has the scores, and the model's path on the coordinator's host.
  const byRank = state.members.toSorted((a, b) => a.rank - b.rank);
  const finalReports = byRank.flatMap(({ finished }) => (finished === null ? [] : [finished]));
  const hasUnfinishedMember = state.members.some(isInGeneration);
  const [first] = finalReports;
  if (first === undefined || hasUnfinishedMember) return { state, effects: [] };
  const reportWithModel =
    finalReports.find(({ model }) => model?.evaluation !== undefined) ??
    finalReports.find(({ modelPath }) => modelPath !== '') ??
    first;
  // Each rank lists the corrupt images of its own micro-batches, and two ranks may list the same image.
  const skippedImages = [...new Set(finalReports.flatMap((report) => report.skippedImages))].sort();
  const finished = { ...reportWithModel, skippedImages };
  // `givenUp` is a fatal error that was held back until the remaining workers had saved a checkpoint.
  const { givenUp } = state;
  if (givenUp !== null && !finished.complete) return fail(state, givenUp);
  return end(state, { kind: finished.complete ? 'complete' : 'stopped', finished }, 'the run is complete');
}
