// The run's folder has one writer, which is rank 0. A checkpoint that has all its rows is finished also when its writer
// leaves, unless a stop cannot wait. The others train on, and the next rank 0 begins no checkpoint until it hears of the end.
import type { ControlBodies } from '@circlet/protocol';
import { withMember } from './members.ts';
import { type Decision, log, type MembershipState, type MemberState, send, type WorkerMessage } from './state.ts';

export function isWriting({ writingStep }: MemberState): boolean {
  return writingStep !== undefined;
}

/** Returns what rank 0 must know of the checkpoints of its predecessors. */
export function folderState(state: MembershipState): Required<ControlBodies['folderState']> {
  const { members, savedStep = 0, saveSeconds = 0 } = state;
  return { isBusy: members.some((member) => member.rank !== 0 && isWriting(member)), savedStep, saveSeconds };
}

/** Records that a checkpoint was saved, has failed, was left out, or needs only the coordinator to copy it to S3. */
export function onCheckpointEnded(
  state: MembershipState,
  member: MemberState,
  { kind, body }: Extract<WorkerMessage, { kind: 'checkpointSaved' | 'checkpointMissed' | 'fileRequest' }>,
): Decision {
  const { step = 0 } = body;
  const next = member.writingStep === step ? withMember(state, { ...member, writingStep: undefined }) : state;
  const saved = { ...next, formerCheckpoint: state.lastCheckpoint, savedStep: step };
  if (kind === 'fileRequest') return { state: saved, effects: [] };
  if (kind === 'checkpointSaved')
    return {
      state: { ...saved, lastCheckpoint: body.path, saveSeconds: body.seconds },
      effects: [log('checkpoint saved', { step, path: body.path })],
    };
  // A stop's checkpoint counts as saved before it is read back, and is withdrawn if it is damaged.
  const withdrawn = { ...next, lastCheckpoint: state.formerCheckpoint ?? null, savedStep: undefined };
  // One that lacks only its copy in S3 still serves a run that goes on.
  const isUsable = state.formerCheckpoint === state.lastCheckpoint && !state.stopping;
  return {
    state: body.hasFailed && step === state.savedStep && !isUsable ? withdrawn : next,
    effects: [log(`checkpoint ${body.hasFailed ? 'failed' : 'left out'}`, { step, reason: body.reason })],
  };
}

/** Tells rank 0 when its predecessor has finished its checkpoint, or was lost with it. */
export function announceFreeFolder(state: MembershipState): Decision {
  const { prepared, members } = state;
  const folder = prepared?.folder?.isBusy === true ? folderState(state) : null;
  if (prepared === null || folder === null || folder.isBusy) return { state, effects: [] };
  return {
    state: { ...state, prepared: { ...prepared, folder } },
    effects: members.filter(({ rank }) => rank === 0).map(({ id }) => send(id, 'folderState', folder)),
  };
}
