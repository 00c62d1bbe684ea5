// The launcher's decisions. Nothing starts on the word of a silent host, because that host may still be training. A
// task starts again only after its own host has reported its end, and the job only after all hosts have, or under
// the conditions of absent-hosts.ts.
import { duration, EXIT, listSome } from '@circlet/common';
import { backOffMs } from '@circlet/common/internal/waiting';
import { hostsToLeaveOut, isCoordinatorGone, whyAllAreNeeded } from './absent-hosts.ts';
import type { Disconnection } from './connection.ts';
import {
  type HostState,
  isIdle,
  type LauncherDecision,
  type LauncherEvent,
  type LauncherState,
  leaderOf,
  leaderRank,
  tasksOf,
} from './launcher-state.ts';
import { describeEnd, describeOutage, howItEnded } from './launcher-text.ts';
import { FORCE, type Order, type TaskRole, type TaskState } from './messages.ts';

/** The job is restarted this often without a new checkpoint. The delays between these restarts add up to 16 minutes. */
export const MAX_RETRIES = 20;
/** The first delay also shows whether a task's exit is the first sign of the job's end. Each further one is twice as long. */
const FIRST_DELAY_MS = 3_000;
const MAX_DELAY_MS = 60_000;
/** A host that is down is tried often, so that it soon rejoins. One that refuses logins is not, because sshd penalizes that. */
const MAX_RECONNECT_MS: Readonly<Record<Disconnection['cause'], number>> = {
  lost: 30_000,
  refused: 120_000,
  remote: 60_000,
};
/** A task that has run for this long has recovered, and its next restart has the first delay again. */
const RECOVERED_MS = 600_000;
/** A task has this long to exit by itself after its coordinator. One that never reached it would wait for minutes. */
const EXIT_GRACE_MS = 15_000;
/** A stop waits this long for the coordinator's host to answer, and a second Ctrl-C the shorter time. */
const STOP_WAIT_MS = 60_000;
const FORCE_WAIT_MS = 5_000;

const STOPPED = 'The job has stopped on request.';

/**
 * Returns the launcher's next state and the effects of an event. It is pure, as the driver owns the clock and the
 * connections, so a test can simulate whole nights. The functions below change only the copy that is made here.
 */
export function decide(before: LauncherState, event: LauncherEvent): LauncherDecision {
  if (before.hasExited) return { state: before, effects: [] };
  const state = { ...before, hosts: before.hosts.map((host) => ({ ...host })) };
  const next: LauncherDecision = { state, effects: [] };
  const { nowMs } = event;
  if (event.kind === 'connected') onConnected(next, state.hosts[event.rank] as HostState);
  if (event.kind === 'disconnected') onDisconnected(next, state.hosts[event.rank] as HostState, event.why, nowMs);
  if (event.kind === 'reported') onReported(next, event.rank, event.number, event.task, nowMs);
  if (event.kind === 'looked') (state.hosts[event.rank] as HostState).seesIdleRun = event.seesIdleRun;
  if (event.kind === 'stop') onStop(next, event.reason, nowMs, event.isSignal);
  if (event.kind === 'force') {
    onStop(next, 'interrupted', nowMs, /* isSignal */ true);
    state.forcedMs ??= nowMs;
  }
  noticeEnd(next, nowMs);
  sendOrders(next, nowMs);
  exitIfDone(next, nowMs);
  if (state.hasExited) return next;
  reconnect(next, nowMs);
  if (state.overMs === null) restartTasks(next, nowMs);
  else beginAttempt(next, state.overMs, nowMs);
  return next;
}

function delayMs(numRetries: number, maxMs: number = MAX_DELAY_MS): number {
  return backOffMs(numRetries, FIRST_DELAY_MS, maxMs);
}

function log({ effects }: LauncherDecision, level: 'note' | 'warn', text: string): void {
  effects.push({ kind: 'log', level, text });
}

function onConnected(next: LauncherDecision, host: HostState): void {
  if (host.outage !== null) log(next, 'note', `The ssh connection to ${host.target} is back.`);
  [host.link, host.outage, host.ordered] = ['up', null, null];
}

function onDisconnected(next: LauncherDecision, host: HostState, why: Disconnection, nowMs: number): void {
  const { sinceMs = nowMs, numFailures = 0, numRemoteErrors = 0 } = host.outage ?? {};
  if (why.cause !== host.outage?.why.cause) log(next, 'warn', describeOutage(host, why));
  // The host may have trained since the others last looked at the run.
  if (host.link === 'up') for (const other of next.state.hosts) other.seesIdleRun = false;
  host.link = 'down';
  host.outage = {
    sinceMs,
    why,
    numFailures: numFailures + 1,
    numRemoteErrors: why.cause === 'remote' ? numRemoteErrors + 1 : 0,
    retryAtMs: nowMs + delayMs(numFailures, MAX_RECONNECT_MS[why.cause]),
  };
}

function onReported(next: LauncherDecision, rank: number, number: number, task: TaskState, nowMs: number): void {
  const { state } = next;
  const host = state.hosts[rank] as HostState;
  if (number !== host.number) return;
  if (task.stopReason !== undefined) onStop(next, task.stopReason, nowMs);
  if (host.isLeftOut) {
    host.task = task;
    return;
  }
  if (task.runDir !== undefined && host.task.runDir === undefined) {
    if (state.run?.rank !== rank) next.effects.push({ kind: 'announce', rank });
    state.run = { folder: task.runDir, rank };
    state.limits = task.limits ?? null;
    for (const share of task.shares ?? []) (state.hosts[share.offer.rank] as HostState).share = share;
    // This coordinator has found what was needed.
    if (state.needs === 'folder') state.needs = 'nothing';
  }
  host.task = task;
  state.hasTrained ||= task.hasTrained === true;
  if ((task.savedStep ?? -1) > state.savedStep) [state.savedStep, state.numRetries] = [task.savedStep ?? -1, 0];
  // A coordinator whose records are lost may have saved a checkpoint that the launcher has not heard of.
  const mayHaveSaved = task.isIncomplete === true && task.end !== undefined && rank === leaderRank(state);
  if (state.savedStep >= 0) state.needs = 'checkpoint';
  else if (mayHaveSaved) state.needs = 'folder';
}

function onStop(next: LauncherDecision, reason: string, nowMs: number, isSignal = false): void {
  const { state } = next;
  if (state.stop !== null) return;
  state.stop = { reason, atMs: nowMs, wasIdle: state.overMs !== null, isSignal };
  const { link, target } = leaderOf(state);
  const waits =
    state.overMs === null && link !== 'up' ? ` It waits up to ${STOP_WAIT_MS / 1000} s for ${target} to answer.` : '';
  log(next, 'note', `The launcher is stopping the job (${reason}).${waits}`);
  for (const host of state.hosts) host.outage &&= { ...host.outage, numFailures: 0, retryAtMs: nowMs };
}

/** Returns the exit code of the attempt's coordinator: null if it was killed, and undefined if it may still run. */
function coordinatorCode(state: LauncherState): number | null | undefined {
  // Another task exits with 0 only when the coordinator has told it that the run is over.
  if (tasksOf(state).some(({ end }) => end?.code === EXIT.OK)) return EXIT.OK;
  const told = tasksOf(state).find((task) => task.coordinatorCode !== undefined)?.coordinatorCode;
  return told ?? leaderOf(state).task.end?.code;
}

function isSuperseded({ hosts }: LauncherState): boolean {
  return hosts.some(({ task }) => task.isSuperseded === true);
}

function noticeEnd(next: LauncherDecision, nowMs: number): void {
  const { state } = next;
  const code = coordinatorCode(state);
  const mayRun = code === undefined && !isSuperseded(state);
  const { link, target } = leaderOf(state);
  // A coordinator that was given up still has the run's lock if its host answers before the next attempt.
  if (mayRun && link === 'up' && state.overMs !== null && state.attempt > 0 && state.stop === null) {
    state.overMs = null;
    log(next, 'note', `The coordinator on ${target} is still running, so the job continues without a restart.`);
  }
  if (state.overMs !== null || (mayRun && !isCoordinatorGone(state, nowMs))) return;
  state.overMs = nowMs;
  if (verdictOf(state) !== null) return;
  const delay = duration(delayMs(state.numRetries) / 1000);
  const when = `once its tasks have ended, and in ${delay} at the earliest`;
  log(next, 'warn', `${describeEnd(state, code)}. The job restarts ${when}.`);
}

/** Returns how the launcher ends after an attempt, or null if it restarts the job. */
function verdictOf(state: LauncherState): { readonly code: number; readonly reason: string } | null {
  const { stop, attempt } = state;
  if (attempt === 0)
    return (
      stop && { code: stop.isSignal ? EXIT.INTERRUPTED : EXIT.OK, reason: 'The job was stopped before it had started.' }
    );
  if (isSuperseded(state)) {
    return { code: EXIT.USAGE, reason: 'The job is not restarted, because another job has resumed its run.' };
  }
  const code = coordinatorCode(state);
  const ended = describeEnd(state, code);
  if (code === EXIT.OK) return { code, reason: stop === null ? 'The job has ended in order.' : STOPPED };
  if (stop !== null) {
    if (state.forcedMs !== null || code === EXIT.INTERRUPTED) {
      return { code: EXIT.INTERRUPTED, reason: 'The job was ended at once, without a new checkpoint.' };
    }
    if (stop.wasIdle || code === EXIT.PREEMPTED) return { code: EXIT.OK, reason: STOPPED };
    return { code: EXIT.FAILURE, reason: `${ended}. The job is not restarted after a stop.` };
  }
  // A command that has trained before is not wrong. If it is refused before its first step, a host lacks something that
  // may return, such as a mount.
  const { task } = leaderOf(state);
  const isRefused = state.hasTrained
    ? task.end?.code === EXIT.USAGE && task.hasTrained === true
    : tasksOf(state).some(({ end }) => end?.code === EXIT.USAGE);
  if (isRefused)
    return { code: EXIT.USAGE, reason: `${ended}. The job is not restarted, because a task has exited with code 2.` };
  if (state.needs === 'folder' && state.run === null && !state.isRunNamed) {
    return {
      code: EXIT.FAILURE,
      reason: `${ended}. The job is not restarted, because that host has lost the name of the run’s folder.`,
    };
  }
  if (state.numRetries < MAX_RETRIES) return null;
  return {
    code: EXIT.FAILURE,
    reason: `${ended}. The job is not restarted more than ${MAX_RETRIES} times without a new checkpoint.`,
  };
}

/** Brings each connected host the order that it should have. One that was away gets it when it is back. */
function sendOrders({ state, effects }: LauncherDecision, nowMs: number): void {
  const { stop, forcedMs, overMs } = state;
  const stopReason = stop?.reason ?? (isSuperseded(state) ? 'another job has resumed the run' : undefined);
  const orderFor = (host: HostState): Order | null => {
    if (forcedMs !== null) return { kind: 'stop', reason: FORCE };
    // The coordinator may still be closing its files after it has dismissed the others.
    const isOverdue = overMs !== null && nowMs - overMs >= EXIT_GRACE_MS && host !== leaderOf(state) && !isIdle(host);
    if (isOverdue || (host.isLeftOut && !isIdle(host))) return { kind: 'kill' };
    return stopReason === undefined ? null : { kind: 'stop', reason: stopReason };
  };
  state.hosts.forEach((host, rank) => {
    const order = host.link === 'up' && host.number > 0 ? orderFor(host) : null;
    if (order === null || JSON.stringify(order) === JSON.stringify(host.ordered)) return;
    host.ordered = order;
    effects.push({ kind: 'order', rank, order });
  });
}

function exitIfDone(next: LauncherDecision, nowMs: number): void {
  const { state, effects } = next;
  const { hosts, stop, forcedMs, overMs } = state;
  const leader = leaderOf(state);
  const exit = (code: number, reason: string): void => {
    state.hasExited = true;
    effects.push({ kind: 'exit', code, reason, ...(overMs === null && { abandonedRank: leaderRank(state) }) });
  };
  const isForceOver = forcedMs !== null && nowMs - forcedMs >= FORCE_WAIT_MS;
  const verdict = overMs === null ? null : verdictOf(state);
  if (verdict !== null) {
    if (!isForceOver && hosts.some((host) => host.link === 'up' && !isIdle(host))) return;
    for (const { target } of hosts.filter((host) => !isIdle(host)))
      log(next, 'warn', `${target} has not reported the end of its task, which exits by itself.`);
    return exit(verdict.code, verdict.reason);
  }
  const unconfirmed = `The stop has not arrived, because ${leader.target} does not answer.`;
  if (isForceOver) return exit(EXIT.INTERRUPTED, unconfirmed);
  if (stop !== null && leader.outage !== null && nowMs - Math.max(stop.atMs, leader.outage.sinceMs) >= STOP_WAIT_MS) {
    return exit(EXIT.FAILURE, unconfirmed);
  }
  // While the job trains, it needs no host but the coordinator's.
  const awaited = whyAllAreNeeded(state) === null ? [] : hosts;
  const broken = (overMs === null ? [leader] : awaited).find(
    ({ outage }) => (outage?.numRemoteErrors ?? 0) > MAX_RETRIES,
  );
  if (broken !== undefined) {
    exit(
      EXIT.FAILURE,
      `The launcher gives up, because Circlet keeps failing on ${broken.target}: ${broken.outage?.why.text}`,
    );
  }
}

function reconnect({ state, effects }: LauncherDecision, nowMs: number): void {
  state.hosts.forEach((host, rank) => {
    if (host.link !== 'down' || nowMs < (host.outage?.retryAtMs ?? 0)) return;
    host.link = 'connecting';
    effects.push({ kind: 'connect', rank, number: host.number, known: host.task });
  });
}

/** Starts the tasks that have ended while their coordinator runs. The job trains meanwhile, so this never gives up. */
function restartTasks(next: LauncherDecision, nowMs: number): void {
  const { state } = next;
  if (state.stop !== null) return;
  const leader = leaderOf(state);
  state.hosts.forEach((host, rank) => {
    if (host.task.end === undefined || (host.task.end.code === EXIT.USAGE && !state.hasTrained)) return;
    // The first step waits for exactly the hosts that the attempt has begun with.
    if (host.isLeftOut && leader.task.hasTrained !== true) return;
    if (host.restartAtMs === null) {
      if (nowMs - host.startedMs >= RECOVERED_MS) host.numRetries = 0;
      host.restartAtMs = nowMs + delayMs(host.numRetries++);
    }
    if (nowMs < host.restartAtMs || host.link !== 'up' || leader.link !== 'up') return;
    log(next, 'warn', `Task ${rank} on ${host.target} ${howItEnded(host.task)}. Restarting it.`);
    // Task 0 redirects the others to the coordinator, so its own record of that task has more than theirs.
    const records = [...(host.isLeftOut ? [] : [host.task]), ...tasksOf(state)].map((task) => task.leader);
    startTask(
      next,
      rank,
      records.find((record) => record?.rank === leaderRank(state)),
      nowMs,
    );
  });
}

function beginAttempt(next: LauncherDecision, overMs: number, nowMs: number): void {
  const { state, effects } = next;
  const absent = hostsToLeaveOut(state, nowMs);
  if (verdictOf(state) !== null || absent === null) return;
  if (state.attempt > 0) {
    if (nowMs - overMs < delayMs(state.numRetries)) return;
    state.numRetries++;
    log(
      next,
      'note',
      `Restarting the job (${state.numRetries} of at most ${MAX_RETRIES} times without a new checkpoint).`,
    );
  }
  if (absent.length > 0) {
    const names = listSome(absent.map(({ target }) => target));
    log(
      next,
      'warn',
      `The job trains without ${names}, because --worker-wait has passed. A host joins when it is back.`,
    );
  }
  state.attempt++;
  state.overMs = null;
  effects.push({ kind: 'attempt', runDir: state.run?.folder });
  for (const host of state.hosts) [host.numRetries, host.isLeftOut] = [0, absent.includes(host)];
  // Without task 0, the tasks meet at the first one that is there.
  const first = state.hosts.findIndex(({ isLeftOut }) => !isLeftOut);
  const { share, target } = state.hosts[first] as HostState;
  const leader = first === 0 ? undefined : { rank: first, host: share?.address ?? target };
  state.hosts.forEach((host, rank) => {
    if (!host.isLeftOut) startTask(next, rank, leader, nowMs);
  });
}

function startTask(
  { state, effects }: LauncherDecision,
  rank: number,
  leader: TaskState['leader'],
  nowMs: number,
): void {
  const host = state.hosts[rank] as HostState;
  host.number++;
  [host.task, host.startedMs, host.restartAtMs, host.ordered] = [{ leader }, nowMs, null, null];
  const hadRun = state.run?.rank === rank || host.seesIdleRun;
  [host.isLeftOut, host.seesIdleRun] = [false, false];
  const offers = state.hosts.flatMap(({ isLeftOut, share }) => (isLeftOut && share !== null ? [share.offer] : []));
  const absence = offers.length === 0 ? undefined : { offers, ownAddress: host.share?.address };
  const role: TaskRole = { leader, absence, needs: state.needs, hadRun };
  effects.push({ kind: 'start', rank, number: host.number, role });
}
