// A GPU run uses XLA unless its recipe says otherwise. If that default fails in the first step, all workers start over
// without it, because they must compute the same graph. They also choose their memory plan again.
import type { ControlBodies } from '@circlet/protocol';
import { mayWorkWithoutXla } from '@circlet/tensorflow/hardware';
import { startOver } from './memory-plan.ts';
import { withoutMember } from './members.ts';
import type { XlaFailure } from './settings.ts';
import { type Decision, log, type MembershipEvent, type MembershipState, type MemberState } from './state.ts';

/** TensorFlow and LLVM print such a line before they abort. */
const FATAL_LINE = /^(F\d{4} |LLVM ERROR)/;

/** Returns the fatal line among the last lines of a GPU worker, if that worker might not have aborted without XLA. */
export function possibleXlaAbort(lastLines: readonly string[]): string | undefined {
  return mayWorkWithoutXla(lastLines.join('\n')) ? lastLines.find((line) => FATAL_LINE.test(line)) : undefined;
}

/** @returns Null if the failure has another cause, or it is too late to turn XLA off. */
export function retryWithoutXla(
  state: MembershipState,
  { join: { host } }: MemberState,
  { xlaPlatform: platform = '', summary = '' }: ControlBodies['failed'],
): Decision | null {
  if (platform === '') return null;
  const { xlaFailure: recorded } = state.settings;
  return recorded?.platform === platform
    ? turnXlaOff(state, recorded, `the resumed run met this error with the GPU, driver and libraries of ${host}`)
    : turnXlaOff(state, { platform, error: summary }, `a worker on ${host} met this error`);
}

/**
 * Restarts a GPU worker that has aborted while it compiled, as XLA does when one of its own checks fails.
 *
 * @returns Null if the worker ended in another way, or it is too late to turn XLA off.
 */
export function retryAfterXlaAbort(
  state: MembershipState,
  { slot, lastLines = [], nowMs }: Extract<MembershipEvent, { kind: 'exited' }>,
): Decision | null {
  const member = state.members.find(({ join }) => join.slot === slot);
  const error = possibleXlaAbort(lastLines);
  if (member?.activity !== 'compiling' || member.join.hardware?.device !== 'gpu' || error === undefined) return null;
  if (!state.settings.restartsWorkers) return null;
  const reason = `a worker on ${member.join.host} aborted with this error`;
  const restarts = [...state.restarts, { slot, atMs: nowMs, reason, isStarted: false }];
  return turnXlaOff({ ...withoutMember(state, member.id), restarts }, { platform: '', error }, reason);
}

function turnXlaOff(state: MembershipState, xlaFailure: XlaFailure, witness: string): Decision | null {
  const { settings, stopping } = state;
  if (settings.xlaRetry === undefined || stopping) return null;
  const { memoryPlans } = settings.xlaRetry;
  const numMicroBatches = memoryPlans[0]?.numMicroBatches ?? settings.numMicroBatches;
  const next = { ...settings, xlaRetry: undefined, withoutXla: true, xlaFailure, memoryPlans, numMicroBatches };
  const event = log('xla turned off', { reason: `${witness}: ${xlaFailure.error}` });
  return startOver(state, next, 'the run continues without XLA', event);
}

/**
 * Ends the time in which XLA may be turned off with rank 0's second step. After its first, another rank may still fail to
 * compile the update, and the retry then repeats that one step.
 */
export function afterStep(state: MembershipState): MembershipState {
  const { xlaRetry } = state.settings;
  if (xlaRetry === undefined) return state;
  const next = xlaRetry.hasStepped ? undefined : { ...xlaRetry, hasStepped: true };
  return { ...state, settings: { ...state.settings, xlaRetry: next } };
}
