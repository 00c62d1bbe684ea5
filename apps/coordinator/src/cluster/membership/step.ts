import type { ControlBodies } from '@circlet/protocol';
import { leaveGpuOut, withGpuAdvice, withWorkingGpu } from './bad-gpus.ts';
import { onSuspect } from './broken-links.ts';
import { concludeIfFinished, onStop } from './ending.ts';
import { announceFreeFolder, onCheckpointEnded } from './former-writer.ts';
import { onAvailable, onJoin, onLeaving } from './joining.ts';
import { makeWay, onDisconnected, onExited, onFailed } from './losing.ts';
import {
  onHeadTooLarge,
  onShareFailed,
  retryWithLessMemory,
  retryWithMoreWorkers,
  withFinalMemoryPlan,
} from './memory-plan.ts';
import { onReady } from './preparing.ts';
import { onEventAfterEnd, onReconnected, onJoinedAgain, onTakenOver } from './reconnecting.ts';
import { onStandstill } from './hangs.ts';
import { memberOf, withMember } from './members.ts';
import {
  andThen,
  type Decision,
  isInGeneration,
  type MembershipEvent,
  type MembershipState,
  type MemberState,
  send,
  type WorkerMessage,
} from './state.ts';
import { onTick } from './ticking.ts';
import { afterStep, retryAfterXlaAbort, retryWithoutXla } from './xla-fallback.ts';

/**
 * The state machine of elastic training: returns the next state and the effects of an event. Like torchelastic's
 * rendezvous, it decides which workers form each generation. It is pure, as the caller owns the clock, the network and
 * the processes, so tests can reach every branch and simulate whole runs. `Phase` in state.ts has the diagram. A
 * `standstill` is a permanent hang, and `takenOver` follows a coordinator failover.
 */
export function step(state: MembershipState, event: MembershipEvent): Decision {
  if (state.phase === 'ended') return onEventAfterEnd(state, event);
  switch (event.kind) {
    case 'message':
      return onMessage(state, event.id, event.nowMs, event.message, event.sequence ?? 0);
    case 'takenOver':
      return onTakenOver(state, event.alive, event.nowMs);
    case 'exited':
      return retryAfterXlaAbort(state, event) ?? onExited(state, event);
    case 'disconnected':
      return onDisconnected(state, event.id, event.nowMs);
    case 'standstill':
      return onStandstill(state, event);
    case 'stop':
      return andThen(onStop(state, event.reason), (next) => makeWay(next, event.nowMs));
    case 'tick':
      return onTick(state, event.nowMs, event.lostSlots);
  }
}

/**
 * Handles a worker's message. The worker is `available` for the next process group, `ready` to train in it, or
 * `settled` at the barrier before a checkpoint. `suspect` reports a failed group, and `comeBack` a reconnection.
 */
function onMessage(
  state: MembershipState,
  id: string,
  nowMs: number,
  message: WorkerMessage,
  sequence: number,
): Decision {
  const sender = memberOf(state, id);
  if (message.kind === 'join') {
    return sender === undefined ? onJoin(state, id, nowMs, message.body) : onJoinedAgain(state, sender, nowMs);
  }
  if (sender === undefined) return onNonMember(state, id, message);
  // Workers resend unacknowledged messages, so a sequence number up to the last one received is a repeat.
  if (sequence > 0 && sequence <= sender.heard) return { state, effects: [] };
  const activity = message.kind === 'heartbeat' ? message.body.phase : sender.activity;
  const member = { ...sender, activity, lastHeartbeatMs: nowMs, heard: Math.max(sender.heard, sequence) };
  const updated = withMember(state, member);
  switch (message.kind) {
    case 'comeBack':
      return onReconnected(updated, member, nowMs, message.body);
    case 'available':
      return onAvailable(withWorkingGpu(updated, member), member, nowMs, message.body);
    case 'ready':
      return onReady(updated, member, nowMs, message.body);
    case 'suspect': {
      if (message.body.shardTooLarge === true) return onHeadTooLarge(updated, member, nowMs, message.body);
      const isAboutShare = message.body.lacksMemory === true || message.body.needsPlannedSize === true;
      return (isAboutShare ? onShareFailed : onSuspect)(updated, member, nowMs, message.body);
    }
    case 'leaving':
      return andThen(onLeaving(updated, member, nowMs, message.body.reason), (next) => makeWay(next, nowMs));
    // Once a step is applied, the memory plan can no longer change.
    case 'progress':
      return {
        // The message has the optimizer step's zero-based index, and the state counts the applied steps.
        state: {
          ...afterStep(withFinalMemoryPlan(updated)),
          step: Math.max(updated.step, message.body.step + 1),
          failedGroups: undefined,
          tooFewForHead: undefined,
          fewestTrained: Math.min(state.fewestTrained ?? Infinity, state.prepared?.members.length ?? Infinity),
        },
        effects: [],
      };
    case 'settled':
      return onSettled(updated, member, message.body);
    case 'checkpointSaved':
    case 'checkpointMissed':
    case 'fileRequest':
      return andThen(onCheckpointEnded(updated, member, message), announceFreeFolder);
    // The start of a run survives a bad GPU, a lack of GPU memory and a failure of XLA. Otherwise these remedies return null.
    case 'failed': {
      const failure = withGpuAdvice(updated, member, message.body);
      return (
        leaveGpuOut(updated, member, nowMs, failure) ??
        retryWithLessMemory(updated, member, failure) ??
        retryWithMoreWorkers(updated, member, nowMs, failure.code) ??
        retryWithoutXla(updated, member, failure) ??
        withGoodbye(id, onFailed(updated, member, nowMs, failure))
      );
    }
    case 'finished': {
      const finished = { ...member, activity: 'finished', finished: message.body };
      return withGoodbye(id, concludeIfFinished(withMember(updated, finished)));
    }
    case 'heartbeat':
    case 'batchRefused':
    case 'imagesReplaced':
    case 'replicasDiffered':
    case 'evaluation':
    case 'note':
      return { state: updated, effects: [] };
  }
}

/** Answers a worker that was declared lost, was refused, or belongs to another run on the same address. */
function onNonMember(state: MembershipState, id: string, { kind }: WorkerMessage): Decision {
  if (kind === 'failed' || kind === 'finished') return withGoodbye(id, { state, effects: [] });
  const reason = 'it was declared lost, and the other workers have continued without it';
  return { state, effects: [send(id, 'leftBehind', { reason })] };
}

/** Acknowledges a worker's final message. The worker waits for that, so its exit is never seen before the message. */
function withGoodbye(id: string, { state, effects }: Decision): Decision {
  return { state, effects: [send(id, 'goodbye', {}), ...effects] };
}

/**
 * Handles the message `settled`, by which a rank says that it has reported all its trained batches. It is the barrier
 * before a checkpoint: once every rank of the current generation has sent it, the effect `record` flushes the log of
 * trained samples, and the answer `recorded` lets all ranks save. Connections keep their order, so no report is still
 * in flight.
 */
function onSettled(
  state: MembershipState,
  member: MemberState,
  { batches, generation }: ControlBodies['settled'],
): Decision {
  if (generation !== state.generation || !isInGeneration(member)) return { state, effects: [] };
  const updated = withMember(state, { ...member, hasSettled: true });
  const ranks = updated.members.filter(isInGeneration);
  if (ranks.some(({ hasSettled }) => !hasSettled)) return { state: updated, effects: [] };
  const members = updated.members.map((other) => ({ ...other, hasSettled: false }));
  const recorded = { batches, generation };
  const answers = ranks.map(({ id }) => send(id, 'recorded', recorded));
  // A checkpoint of this step is written anew, so an earlier one must not pass for it.
  const savedStep = state.savedStep === state.step ? undefined : state.savedStep;
  // `updated` differs from `state` only in its members, which are replaced here.
  return { state: { ...state, members, recorded, savedStep }, effects: [{ kind: 'record' }, ...answers] };
}
