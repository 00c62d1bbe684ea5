import { type ControlBodies, differingArithmetic } from '@circlet/protocol';
import { ASKED, otherCode } from './describe.ts';
import { drain, drainForNewcomers, drainOrders } from './draining.ts';
import { hasNothingToSave, onStop } from './ending.ts';
import { candidatesOf, formIfPossible, release } from './forming.ts';
import { placeOf } from './quarantine.ts';
import { abandon, lose } from './losing.ts';
import { fullSize } from './settings.ts';
import { isRestoring, workerRange } from './sharded-head.ts';
import { hasWeights, withMember, withoutMember } from './members.ts';
import {
  andThen,
  type Arithmetic,
  countRemaining,
  type Decision,
  type Effect,
  isInGeneration,
  isPreparing,
  log,
  type MembershipState,
  type MemberState,
  send,
} from './state.ts';
import { peerTimeoutMs } from './timeouts.ts';

// The coordinator handles three messages of a worker here:
//   join        It has connected. After the `welcome`, it opens its data and compiles its graphs.
//   available   It can enter the next generation.
//   leaving     It wants to exit, for example after SIGTERM.

/** Admits a worker to the run, or refuses it with an error code. */
export function onJoin(state: MembershipState, id: string, nowMs: number, join: ControlBodies['join']): Decision {
  const { settings } = state;
  if (join.circletVersion !== settings.circletVersion) {
    const reason =
      `the worker on ${join.host} runs circlet ${join.circletVersion}, ` +
      `but the run uses ${settings.circletVersion}. Install the same release on all hosts`;
    return refuse(state, id, join, 'CIRCLET_COORDINATOR_VERSION', reason);
  }
  if (settings.codeHash !== undefined && join.codeHash !== settings.codeHash) {
    const reason = otherCode(`the worker on ${join.host}`, join.codeHash, 'the run', settings.codeHash);
    return refuse(state, id, join, 'CIRCLET_COORDINATOR_VERSION', reason);
  }
  const mismatch = deviceMismatch(state, join);
  if (mismatch !== null) return refuse(state, id, join, 'CIRCLET_COORDINATOR_DEVICE_DIFFERS', mismatch);
  const former = state.members.find((member) => member.finished === null && isSameWorker(member.join, join));
  if (former !== undefined) {
    const code = 'CIRCLET_COORDINATOR_WORKER_LOST';
    // The old member is removed as lost, though its process may live. The join is then handled again.
    const lost = lose(state, former, nowMs, { code, how: 'has rejoined', isGone: false });
    return andThen(lost, (next) => onJoin(next, id, nowMs, join));
  }
  return andThen(settlePrecision(state, join), (next) => admit(next, id, nowMs, join));
}

/** Adds a worker to the members, still without a rank, and sends it the run's settings. */
function admit(state: MembershipState, id: string, nowMs: number, join: ControlBodies['join']): Decision {
  const { settings } = state;
  const member: MemberState = {
    id,
    rank: -1,
    join,
    waitingReport: null,
    ready: null,
    finished: null,
    hasTrained: false,
    isOutdated: false,
    quarantinedUntilMs: 0,
    isLeaving: false,
    hasSettled: false, // It is true while the worker waits for the sample log to be flushed before a checkpoint.
    activity: 'joined',
    lastHeartbeatMs: nowMs,
    // This is the sequence number of the worker's last received message.
    heard: 0,
    isDisconnected: false,
    connectionMs: nowMs,
  };
  const members = [...state.members, member];
  const restarts = state.restarts.filter(({ slot }) => slot !== join.slot);
  return {
    state: { ...state, members, restarts },
    effects: [
      welcome(state, id, join),
      log('worker joined', { host: join.host, pid: join.pid, joined: members.length, expected: fullSize(settings) }),
    ],
  };
}

export function welcome(state: MembershipState, id: string, join: ControlBodies['join']): Effect {
  const { job, recipe, runDirectory, numMicroBatches, memoryPlans = [], trace, coordinatorWaitMs } = state.settings;
  return send(id, 'welcome', {
    ...predictRank(state, join),
    job,
    recipe,
    runDirectory,
    numMicroBatches,
    memoryPlans,
    trace,
    withoutXla: state.settings.withoutXla === true,
    xlaFailedOn: state.settings.xlaFailure?.platform ?? '',
    // An empty path means the recipe's data. The token is a secret, so it is filled in only when the message is sent.
    dataPath: '',
    memberToken: '',
    coordinatorWaitSeconds: coordinatorWaitMs / 1000,
    peerTimeoutMs: peerTimeoutMs(state.settings),
    ...(state.settings.portRange !== undefined && { portRange: state.settings.portRange }),
    ...(state.settings.shares && { shares: state.settings.shares }),
    ...(state.settings.isHeadOpen && { isHeadOpen: true }),
    ...(state.settings.resumePath !== '' && { resumePath: state.settings.resumePath }),
  });
}

/** Predicts the worker's rank and world size in the next process group. */
function predictRank(
  state: MembershipState,
  join: ControlBodies['join'],
): Pick<ControlBodies['welcome'], 'rank' | 'worldSize'> {
  const { settings, members, hasTrained } = state;
  const { numWorkers, hasShardedHead } = settings;
  const { slot } = join;
  // A worker that the coordinator started is ranked by its index (`slot`), and any other (slot −1) by its arrival.
  if (!hasTrained) return { rank: Math.min(slot < 0 ? members.length : slot, numWorkers - 1), worldSize: numWorkers };
  // A shard's size follows from the world size, so the workers of a returning host all expect the whole job.
  const expected = hasShardedHead ? fullSize(settings) : 0;
  const worldSize = Math.min(workerRange(state).max, Math.max(expected, members.length + 1));
  return { rank: Math.min(members.length, worldSize - 1), worldSize };
}

/**
 * Returns whether two joins come from the same process or slot (a local worker's index, which it keeps across
 * restarts). The old connection must then be dead.
 */
function isSameWorker(a: ControlBodies['join'], b: ControlBodies['join']): boolean {
  return placeOf(a) === placeOf(b) && (a.slot >= 0 || a.instance === b.instance);
}

export function refuse(
  state: MembershipState,
  id: string,
  { host, pid }: ControlBodies['join'],
  code: string,
  message: string,
): Decision {
  const effects = [send(id, 'refused', { code, message }), log('worker refused', { host, pid, code, reason: message })];
  return { state, effects };
}

/** Handles a worker that is new or has left its generation. It reports its step, and whether it has weights. */
export function onAvailable(
  state: MembershipState,
  member: MemberState,
  nowMs: number,
  report: ControlBodies['available'],
): Decision {
  // A report names the generation that the worker has left, or 0 if it has no rank (−1). Any other report is stale.
  const expected = member.rank < 0 ? 0 : state.generation;
  if (report.generation !== expected) return { state, effects: [] };
  // The weights of a worker are outdated if training has continued without it, until a hand-over has replaced them.
  const isOutdated = member.isOutdated && !(isPreparing(state, 'handOver') && member.rank >= 0);
  const waitingReport = { ...report, hasState: report.hasState && !isOutdated && !isRestoring(state, member) };
  const { id, join } = member;
  const first = state.arithmetic ?? { host: join.host, lines: report.arithmetic };
  const mismatch = numericsMismatch({ host: join.host, lines: report.arithmetic }, first);
  if (mismatch !== null)
    return refuse(withoutMember(state, id), id, join, 'CIRCLET_COORDINATOR_HOSTS_DIFFER', mismatch);
  const checked = first.lines.length === 0 ? state : { ...state, arithmetic: first };
  const current = { ...member, isOutdated };
  return andThen(noteHeadLayout(checked, report), (next) => onCandidate(next, current, nowMs, waitingReport));
}

/** Records that a worker shards the class weights. Workers decide that, as only they see the classes. */
function noteHeadLayout(state: MembershipState, { shardedHead }: ControlBodies['available']): Decision {
  const { settings } = state;
  if (shardedHead !== true || settings.hasShardedHead || state.generation > 0) return { state, effects: [] };
  return {
    state: { ...state, settings: { ...settings, hasShardedHead: true } },
    effects: [log('head sharded', { workers: settings.numWorkers })],
  };
}

/** Records that a worker is ready for the next generation, and forms that generation or ends the current one. */
function onCandidate(
  state: MembershipState,
  member: MemberState,
  nowMs: number,
  waitingReport: ControlBodies['available'],
): Decision {
  const step = waitingReport.hasState ? Math.max(state.step, waitingReport.step) : state.step;
  const writingStep = waitingReport.writingStep || undefined;
  const waiting = { ...member, waitingReport, writingStep, ready: null, hasSettled: false };
  const updated = withMember({ ...state, step }, waiting);
  // A leaver with nothing to hand over does not wait for the other ranks.
  const isChanging = state.phase === 'forming' || isPreparing(state, 'handOver');
  if (member.isLeaving && state.hasTrained && isChanging && !hasWeights(waiting))
    return andThen(release(updated, [waiting]), (next) => formIfPossible(next, nowMs));
  if (state.phase !== 'running') return formIfPossible(updated, nowMs);
  if (member.rank < 0) return drainForNewcomers(updated, nowMs);
  // A member leaves a running generation only if the process group has failed for all.
  return abandon(updated, nowMs, `rank ${member.rank} has left the generation`);
}

/** Lets a worker leave without a rollback if the others can continue. Otherwise the run stops with a checkpoint. */
export function onLeaving(state: MembershipState, member: MemberState, nowMs: number, reason: string): Decision {
  const { rank, join } = member;
  const marked: Decision = {
    state: withMember(state, { ...member, isLeaving: true }),
    effects: [log('worker asked to leave', { rank, host: join.host, pid: join.pid, reason })],
  };
  // The generation that would find too few workers may never form.
  const isBeforeTraining = state.hasTrained && (state.phase === 'preparing' || hasNothingToSave(state));
  if (isBeforeTraining && rank >= 0 && countRemaining(state, member.id) < state.settings.minWorkers)
    return andThen(marked, (next) => stopForTooFew(next, reason));
  if (!isInGeneration(member) && !hasWeights(member)) {
    // If the coordinator starts the workers, the first generation cannot form without all of them.
    const isNeededToStart = !state.hasTrained && state.settings.restartsWorkers && join.slot >= 0;
    return andThen(marked, (next) => (isNeededToStart ? stopForTooFew(next, reason) : release(next, [member])));
  }
  if (state.phase === 'draining' && state.cause !== ASKED)
    return andThen(marked, (next) => ({ state: next, effects: drainOrders(next) }));
  return state.phase === 'running' ? andThen(marked, (next) => drainForLeavers(next, nowMs, reason)) : marked;
}

/** Ends the generation after this step so that members can leave, or stops the run if too few remain. */
export function drainForLeavers(state: MembershipState, nowMs: number, reason: string): Decision {
  const staying = state.members.filter((member) => isInGeneration(member) && !member.isLeaving).length;
  const isEnough = staying + candidatesOf(state, nowMs).length >= state.settings.minWorkers;
  return isEnough ? drain(state, nowMs, ASKED) : stopForTooFew(state, reason);
}

function stopForTooFew(state: MembershipState, reason: string): Decision {
  return onStop(state, `${reason}, and without that worker there are too few`);
}

/** Says how a worker's numerics (CPU, libraries, threads) differ from the first one's. Only deterministic mode reports them. */
function numericsMismatch({ host, lines }: Arithmetic, first: Arithmetic): string | null {
  const differing = differingArithmetic(lines, first.lines, [`on ${host}`, `on ${first.host}`]);
  if (lines.length === 0 || differing.length === 0) return null;
  return `the recipe is deterministic, but the hosts' numerics differ: ${differing.join('; ')}. Use hosts of one kind, or set deterministic to false`;
}

/** Returns why a worker's device contradicts the run's `--device`, or null when it fits. */
function deviceMismatch(
  { settings: { device } }: MembershipState,
  { hardware, host }: ControlBodies['join'],
): string | null {
  if (device === undefined || hardware === undefined || hardware.device === device) return null;
  return device === 'gpu'
    ? `This run was started with --device=gpu, but the worker on ${host} would compute on the CPU. Start it with --device=gpu on a host that has a GPU.`
    : `This run was started with --device=cpu, but the worker on ${host} would compute on a GPU. Start it with --device=cpu.`;
}

/**
 * Resolves `precision: auto` for workers that users start by hand: bf16 if all of them support it, and fp32 otherwise.
 * `autoRecipes` holds the recipe for each answer. When a newcomer changes the answer, the earlier workers are told to
 * join again. Once the first generation has formed, it is fixed.
 */
function settlePrecision(state: MembershipState, newcomer: ControlBodies['join']): Decision {
  const { settings, members, generation } = state;
  if (settings.autoRecipes === undefined || generation > 0) return { state, effects: [] };
  const joins = [...members.map(({ join }) => join), newcomer];
  const precision = joins.every(({ hardware }) => hardware?.nativeBf16 === true) ? 'bf16' : 'fp32';
  const recipe = settings.autoRecipes[precision];
  if (recipe === settings.recipe) return { state, effects: [] };
  const reason = `precision: auto is now ${precision}, because of the hardware on ${newcomer.host}`;
  return {
    state: { ...state, settings: { ...settings, recipe }, members: [] },
    effects: [
      ...members.map(({ id }) => send(id, 'leftBehind', { reason })),
      log('precision chosen', { precision, host: newcomer.host }),
    ],
  };
}
