// Every GPU gets a worker, even one that is dead or full. That worker reports its GPU's fault, and the run starts without it.
// It then counts as missing, and is tried again like any worker that was lost.
import type { ControlBodies } from '@circlet/protocol';
import { describe } from './describe.ts';
import { formIfPossible } from './forming.ts';
import { withoutMember } from './members.ts';
import { placeOf, QUARANTINE_MS, withFailure } from './quarantine.ts';
import type { MembershipSettings } from './settings.ts';
import { withShardedHead } from './sharded-head.ts';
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
  const next = { ...withoutMember(state, id), settings };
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

function withOneFewer(settings: MembershipSettings, join: MemberState['join']): MembershipSettings | null {
  const { badGpus = [], absentWorkers = [], minWorkers, minReshardWorkers = minWorkers } = settings;
  const gpu = join.slot >= 0 ? placeOf(join) : `${placeOf(join)}, GPU ${join.hardware?.gpu?.index}`;
  if (badGpus.includes(gpu)) return settings;
  const numWorkers = settings.numWorkers - 1;
  if (numWorkers < Math.max(1, minReshardWorkers)) return null;
  const fewer = { ...settings, numWorkers, badGpus: [...badGpus, gpu], absentWorkers: [...absentWorkers, join.host] };
  return settings.hasShardedHead ? withShardedHead(fewer, numWorkers) : fewer;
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
