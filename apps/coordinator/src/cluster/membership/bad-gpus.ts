// Every GPU gets a worker, even one that is dead or full. That worker reports its GPU's fault, and the run starts without it.
// It then counts as missing, and is tried again after each quarantine. A try that fails is no further loss.
import type { ControlBodies } from '@circlet/protocol';
import { describe } from './describe.ts';
import { formIfPossible } from './forming.ts';
import { withoutMember } from './members.ts';
import {
  DEFAULT_MAX_FAILURES,
  placeOf,
  QUARANTINE_MS,
  quarantinedUntilMs,
  restartMs,
  withFailure,
} from './quarantine.ts';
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
 * Lets the first generation form without a worker whose GPU cannot be used, or is too small for every memory plan
 * while others are much larger.
 *
 * @returns Null if the failure has another cause, training has begun, or fewer than `minWorkers` would be left.
 */
export function startWithoutGpu(
  state: MembershipState,
  member: MemberState,
  nowMs: number,
  { code, message, fitsNoPlan = false }: ControlBodies['failed'],
): Decision | null {
  const isUnusable = code === UNUSABLE || (fitsNoPlan && isMuchSmaller(state, member));
  if (!isUnusable || state.hasTrained || member.rank >= 0) return null;
  const { id, join } = member;
  const { slot, host, pid } = join;
  const settings = withOneFewer(state.settings, join);
  if (settings === null) return null;
  const reason = `${describe(member)} cannot train: ${message.replace(/\.$/, '')}`;
  const next = { ...withUnusableGpu(state, member), settings };
  // A GPU that is too small is not tried again, because it would fail only after it had interrupted the others.
  const retry =
    settings.restartsWorkers && slot >= 0 && code === UNUSABLE
      ? {
          health: withFailure(state.health, placeOf(join), nowMs, { step: 0, isNeeded: false, maxFailures: 1 }),
          restarts: [...state.restarts, { slot, atMs: nowMs + QUARANTINE_MS, reason, isStarted: false }],
        }
      : { dismissedSlots: [...state.dismissedSlots, slot] };
  const effects = [
    send(id, 'goodbye', {}),
    log('gpu left out', { host, pid, code, workers: settings.numWorkers, reason }),
  ];
  return andThen({ state: { ...next, ...retry }, effects }, (without) => formIfPossible(without, nowMs));
}

/**
 * Dismisses a worker that has joined a running job with an unusable GPU. That GPU is missing already, so no worker is lost.
 *
 * @returns Null if the failure has another cause, or training has not begun.
 */
export function trainWithoutGpu(
  state: MembershipState,
  member: MemberState,
  nowMs: number,
  { code, message }: ControlBodies['failed'],
): Decision | null {
  if (code !== UNUSABLE || !state.hasTrained || member.rank >= 0) return null;
  const { id, join } = member;
  const { slot, host, pid } = join;
  const reason = `${describe(member)} cannot train: ${message.replace(/\.$/, '')}`;
  const isKnown = state.unusableGpus?.includes(gpuOf(join)) === true;
  const workers = state.members.filter(({ rank }) => rank >= 0).length;
  const effects = [
    send(id, 'goodbye', {}),
    ...(isKnown ? [] : [log('gpu left out', { host, pid, code, workers, reason, hasTrained: true })]),
  ];
  const lastFailure = { code, message: reason, worker: { host, pid, how: `failed: ${message}` } };
  const next = { ...withUnusableGpu(state, member), lastFailure };
  const { restartsWorkers, maxFailures = DEFAULT_MAX_FAILURES } = state.settings;
  if (!restartsWorkers || slot < 0 || state.stopping) return { state: next, effects };
  // A GPU may be full for a moment after a crash, so it gets the usual quick restarts until its first quarantine.
  const place = placeOf(join);
  const limit = isKnown && quarantinedUntilMs(state.health, place) > 0 ? 1 : maxFailures;
  const health = withFailure(state.health, place, nowMs, { step: state.step, isNeeded: false, maxFailures: limit });
  const restart = { slot, atMs: restartMs(health, place, nowMs), reason, isStarted: false };
  return { state: { ...next, health, restarts: [...state.restarts, restart] }, effects };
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

function withUnusableGpu(state: MembershipState, { id, join }: MemberState): MembershipState {
  return { ...withoutMember(state, id), unusableGpus: [...new Set(state.unusableGpus).add(gpuOf(join))] };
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
