import { withResumeHint } from './describe.ts';
import { hasCurrentWeights } from './disconnected.ts';
import { finishesCheckpoint, mayHoldWholeHead } from './sharded-head.ts';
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
  if (hasNothingToSave(state)) return end(state, { kind: 'cancelled', reason }, reason);
  const stopping = { ...state, stopping: true, cause: reason };
  return {
    state: stopping,
    // The members of a generation that is still forming get the request when it starts.
    effects: [...(isTraining(state) ? stopMessages(stopping) : []), log('stopping after this step', { reason })],
  };
}

/** Ends a stop that cannot save its step. That is a failure, unless the stop has only waited for an interrupted checkpoint. */
export function endStopWithoutShards(state: MembershipState): Decision {
  const { cause: reason, givenUp } = state;
  if (finishesCheckpoint(state) && givenUp === null) return end(state, { kind: 'cancelled', reason }, reason);
  const unsaved = 'the run has stopped without a new checkpoint, which needs all shards of the head';
  return fail(state, failureWith(state, unsaved));
}

/** Tells the user what a stop in this state will save. */
export function describeStop(state: MembershipState): string {
  if (!state.hasTrained) return 'Nothing is trained yet.';
  if (hasNothingToSave(state)) return 'The run has nothing to save.';
  if (finishesCheckpoint(state)) return 'The run finishes its interrupted checkpoint.';
  return 'The run finishes this step and saves a checkpoint.';
}

/** Tells whether weights have gone with a worker, so that the run's last checkpoint is all that it has. */
export function hasNothingToSave(state: MembershipState): boolean {
  const { members, settings, givenUp } = state;
  if (isTraining(state) || givenUp !== null || members.some(({ finished }) => finished !== null)) return false;
  if (finishesCheckpoint(state) && members.some(isInGeneration)) return false;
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
