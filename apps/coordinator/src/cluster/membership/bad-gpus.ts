// Every GPU gets a worker, even one that is dead or full. That worker reports its GPU's fault, and the run starts without it.
// It then counts as missing, and is tried again after each quarantine. A try that fails is no further loss.
import type { ControlBodies } from '@circlet/protocol';
import { describe } from './describe.ts';
import { formIfPossible } from './forming.ts';
import { withoutMember } from './members.ts';
import { DEFAULT_MAX_FAILURES, placeOf, quarantinedUntilMs, restartMs, withFailure } from './quarantine.ts';
import type { MembershipSettings } from './settings.ts';
import { andThen, type Decision, log, type MembershipState, type MemberState, send } from './state.ts';

const UNUSABLE = 'CIRCLET_WORKER_GPU_UNUSABLE';

/** Tells whether a worker's GPU has at most half the free memory of the run's largest. */
function isMuchSmaller({ members }: MembershipState, member: MemberState): boolean {
  const freeMib = ({ join }: MemberState): number => join.hardware?.gpu?.freeMib ?? -1;
  return freeMib(member) >= 0 && members.some((other) => freeMib(other) > 0 && freeMib(other) >= 2 * freeMib(member));
}

/** Adds to a failure how to do without the worker's GPU, if that GPU is unusable or has much less memory than others. */
export function withGpuAdvice(
  state: MembershipState,
  member: MemberState,
  failure: ControlBodies['failed'],
): ControlBodies['failed'] {
  const { code, message, summary = '' } = failure;
  const advice = member.join.hardware?.gpu?.howToLeaveOut ?? '';
  const isAtFault = code === UNUSABLE || (code === 'CIRCLET_WORKER_OUT_OF_MEMORY' && isMuchSmaller(state, member));
  if (!isAtFault || advice === '') return failure;
  const advised = (text: string): string => text && `${text.replace(/\.$/, '')}. ${advice.replace(/\.$/, '')}`;
  return { ...failure, message: advised(message), summary: advised(summary) };
}

/**
 * Dismisses a worker without a rank whose GPU cannot be used, so no worker is lost. The first generation also forms
 * without a GPU that is too small for every memory plan while others are much larger.
 *
 * @returns Null if the failure has another cause, or the run would start with fewer than `minWorkers`.
 */
export function leaveGpuOut(
  state: MembershipState,
  member: MemberState,
  nowMs: number,
  { code, message, fitsNoPlan = false }: ControlBodies['failed'],
): Decision | null {
  const { hasTrained, unusableGpus = [] } = state;
  const { id, join } = member;
  const { slot, host, pid } = join;
  const isUnusable = code === UNUSABLE || (!hasTrained && fitsNoPlan && isMuchSmaller(state, member));
  const settings = hasTrained ? state.settings : withOneFewer(state.settings, join);
  if (!isUnusable || member.rank >= 0 || settings === null) return null;
  const reason = `${describe(member)} cannot train: ${message.replace(/\.$/, '')}`;
  const isKnown = hasTrained && unusableGpus.includes(gpuOf(join));
  const workers = hasTrained ? state.members.filter(({ rank }) => rank >= 0).length : settings.numWorkers;
  const leftOut = log('gpu left out', { host, pid, code, workers, reason, ...(hasTrained && { hasTrained }) });
  const effects = [send(id, 'goodbye', {}), ...(isKnown ? [] : [leftOut])];
  let next = { ...withoutMember(state, id), settings, unusableGpus: [...new Set(unusableGpus).add(gpuOf(join))] };
  // A GPU that is too small is not tried again, because it would fail only after it had interrupted the others.
  if (settings.restartsWorkers && slot >= 0 && code === UNUSABLE && !(hasTrained && state.stopping)) {
    // A GPU may be full for a moment after a crash, so it gets the usual quick restarts until its first quarantine.
    const place = placeOf(join);
    const mayBeFull = hasTrained && !(isKnown && quarantinedUntilMs(state.health, place) > 0);
    const maxFailures = mayBeFull ? (settings.maxFailures ?? DEFAULT_MAX_FAILURES) : 1;
    const step = hasTrained ? state.step : 0;
    const health = withFailure(state.health, place, nowMs, { step, isNeeded: false, maxFailures });
    const restart = { slot, atMs: restartMs(health, place, nowMs), reason, isStarted: false };
    next = { ...next, health, restarts: [...state.restarts, restart] };
  } else if (!hasTrained) next = { ...next, dismissedSlots: [...state.dismissedSlots, slot] };
  if (!hasTrained) return andThen({ state: next, effects }, (without) => formIfPossible(without, nowMs));
  const lastFailure = { code, message: reason, worker: { host, pid, how: `failed: ${message}` } };
  return { state: { ...next, lastFailure }, effects };
}

/** Ends the quarantine of a GPU that was unusable, because a worker has built its model on it. */
export function withWorkingGpu(state: MembershipState, { join }: MemberState): MembershipState {
  const { unusableGpus = [], health } = state;
  const gpu = gpuOf(join);
  if (!unusableGpus.includes(gpu)) return state;
  return {
    ...state,
    unusableGpus: unusableGpus.filter((other) => other !== gpu),
    health: health.map((record) => (record.place === gpu ? { ...record, quarantinedUntilMs: 0 } : record)),
  };
}

function gpuOf(join: MemberState['join']): string {
  return join.slot >= 0 ? placeOf(join) : `${placeOf(join)}, GPU ${join.hardware?.gpu?.index}`;
}

function withOneFewer(settings: MembershipSettings, join: MemberState['join']): MembershipSettings | null {
  const { badGpus = [], absentWorkers = [], minWorkers } = settings;
  const gpu = gpuOf(join);
  // The last slots are those of absent workers, for which the first generation does not wait anyway.
  if (badGpus.includes(gpu) || join.slot >= settings.numWorkers + badGpus.length) return settings;
  const numWorkers = settings.numWorkers - 1;
  if (numWorkers < Math.max(1, minWorkers)) return null;
  return { ...settings, numWorkers, badGpus: [...badGpus, gpu], absentWorkers: [...absentWorkers, join.host] };
}

/** Returns a warning for each GPU that holds the others back, because all workers get equal shares and one precision. */
export function weakGpuWarnings(state: MembershipState): string[] {
  const hasBf16 = state.members.some(({ join }) => join.hardware?.gpu !== undefined && join.hardware.nativeBf16);
  return state.members.flatMap((member) => {
    const { host, hardware } = member.join;
    if (hardware?.gpu === undefined) return [];
    const { index, freeMib, howToLeaveOut } = hardware.gpu;
    const lacks = [
      ...(isMuchSmaller(state, member) ? [`only ${(freeMib / 1024).toFixed(1)} GiB of free memory`] : []),
      ...(hasBf16 && !hardware.nativeBf16 ? ['no bf16'] : []),
    ];
    if (lacks.length === 0) return [];
    return `Unlike others, GPU ${index} on ${host} has ${lacks.join(' and ')}. It can limit the speed, the micro-batches and the precision of all workers. ${howToLeaveOut}`;
  });
}
