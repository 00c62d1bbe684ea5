import { appendFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { EXIT } from '@circlet/common';
import { timestampMs } from '@circlet/common/internal/clocks';
import { makeFolder } from '@circlet/common/internal/folders';
import { exitCodeOf } from '../../../errors.ts';
import { membershipClock } from '../../job/job.ts';
import type { Reporter } from '../../output/reporter.ts';
import { onStopRequests } from '../../processes/stop-requests.ts';
import { readStatus } from '../../run-folder/status-file.ts';
import { isIdleRunOf } from '../../status/restart-rules.ts';
import { accessOf } from '../../status/run-access.ts';
import { ownInstallation } from './connection.ts';
import { decide } from './decide.ts';
import { readStopFile } from './detached-task.ts';
import { type HostLink, hostLink, PING_MS } from './host-link.ts';
import { LAUNCHER_LOG, type LauncherRecord, writeRecord } from './launcher-record.ts';
import { initialLauncher, type LauncherEffect, type LauncherEvent, leaderOf } from './launcher-state.ts';
import { describeWait } from './launcher-text.ts';
import { FORCE, type TaskRole, type TaskStart } from './messages.ts';
import type { RecipeFlags } from './recipe-schemes.ts';
import { watchForShutdown } from './shutdown-watch.ts';

const TICK_MS = 250;
const SHUTDOWN =
  'The launcher exits, because its machine or its login is shutting down. That does not stop the job, but nothing restarts it after a failure.';

type Untimed<Event> = Event extends unknown ? Omit<Event, 'nowMs'> : never;

/** What the driver needs to know of the user's command. */
export interface LaunchPlan {
  readonly targets: readonly string[];
  /** The job's folder for logs, on this machine and on the hosts. */
  readonly folder: string;
  readonly record: LauncherRecord;
  readonly recipeFlags: RecipeFlags;
  /**
   * Begins an attempt, and returns the function that describes the start of one of its tasks.
   * @param schemes - The kinds of URL that the hosts have found in the recipe.
   */
  beginAttempt(
    runDir: string | undefined,
    schemes: readonly string[],
  ): (rank: number, role: TaskRole) => Omit<TaskStart, 'kind' | 'number'>;
  /** Spells a run's folder on its host as this machine does. */
  runOf(runDir: string): string;
  /** Returns the lines that say how to find the run, and how to stop it. The job's folder may differ between hosts. */
  announcement(run: string, rank: number, folderOn: (rank: number) => string, isFirst: boolean): string[];
  stopAdvice(run: string | null, rank: number, folder: string): string;
  printTaskLog(text: string): void;
}

/** Feeds the launcher's decisions with events, and performs their effects. Returns the exit code. @throws UsageError, NodeFaultError */
export async function driveLauncher(plan: LaunchPlan, reporter: Reporter): Promise<number> {
  const { targets, folder } = plan;
  const nowMs = membershipClock(0, () => performance.now());
  let state = initialLauncher(targets, !plan.record.isLatest);
  let { record } = plan;
  let describeStart: ReturnType<LaunchPlan['beginAttempt']> | undefined;
  let settle: { resolve(code: number): void; reject(error: Error): void };
  const exited = new Promise<number>((resolve, reject) => (settle = { resolve, reject }));

  /** The folder may be writable only on the hosts. */
  const tryWriting = (write: () => void): void => {
    try {
      makeFolder(folder);
      write();
    } catch {
      // The terminal has the same messages.
    }
  };
  const update = (changes: Partial<LauncherRecord>): void => {
    record = { ...record, ...changes, waitsFor: describeWait(state) };
    tryWriting(() => writeRecord(folder, record));
  };
  const log = (level: 'note' | 'warn' | 'file', text: string): void => {
    if (level !== 'file') reporter[level](text);
    tryWriting(() => appendFileSync(join(folder, LAUNCHER_LOG), `${new Date().toISOString()} ${text}\n`));
  };
  const recordExit = (code: number, reason: string): void => {
    log('file', `The launcher exits with code ${code}.`);
    update({ exit: { code, reason } });
  };
  const folderOn = (rank: number): string => links[rank]?.ready?.folder ?? folder;
  const warnIfOnHost = (): void => {
    const own = targets.find((_target, rank) => links[rank]?.ready?.hostname === hostname());
    if (own === undefined) return;
    log(
      'warn',
      `The launcher runs on ${own}, which is one of the hosts. If that machine goes down, nothing restarts its task or the job. Start a long run from a machine that stays on.`,
    );
  };

  const perform = (effect: LauncherEffect): void => {
    switch (effect.kind) {
      case 'connect':
        return links[effect.rank]?.connect({ number: effect.number, known: effect.known });
      case 'attempt':
        describeStart = plan.beginAttempt(
          effect.runDir,
          links.flatMap(({ ready }) => ready?.schemes ?? []),
        );
        if (state.attempt > 1) return;
        warnIfOnHost();
        log(
          'note',
          `The run continues if this terminal closes. The launcher is process ${process.pid}, and its log is ${join(folder, LAUNCHER_LOG)}.`,
        );
        return;
      case 'start': {
        const start = describeStart?.(effect.rank, effect.role);
        return start && links[effect.rank]?.send({ kind: 'start', number: effect.number, ...start });
      }
      case 'order':
        return links[effect.rank]?.send(effect.order);
      case 'log':
        return log(effect.level, effect.text);
      case 'announce': {
        const [{ rank }, runDir, isFirst] = [effect, state.run?.folder ?? '', record.host === null];
        const installation = { ...ownInstallation(), build: links[rank]?.ready?.build };
        const run = plan.runOf(runDir);
        // Nobody can have fetched the folder before the job's first announcement.
        const isShared = record.host?.isShared !== false && readStatus(run)?.job === record.job;
        update({ run, host: { target: targets[rank] as string, runDir, installation, isShared } });
        return plan.announcement(run, rank, folderOn, isFirst).forEach((line) => log('note', line));
      }
      case 'exit': {
        const { code, reason, abandonedRank: rank } = effect;
        const advice = rank === undefined ? '' : ` ${plan.stopAdvice(record.run, rank, folderOn(rank))}`;
        log(code === EXIT.OK ? 'file' : 'warn', reason + advice);
        recordExit(code, reason);
        return settle.resolve(code);
      }
    }
  };
  const dispatch = (event: Untimed<LauncherEvent>): void => {
    const decision = decide(state, { ...event, nowMs: nowMs() });
    state = decision.state;
    decision.effects.forEach(perform);
  };

  const isInBucket = record.run?.startsWith('s3://') === true;
  const isRunHostAway = (): boolean =>
    state.run !== null && [leaderOf(state), state.hosts[state.run.rank]].some((host) => host?.link !== 'up');
  let isLooking = false;
  /** A relay has no credentials, so the launcher looks into a bucket for all hosts. */
  const lookIntoBucket = async (): Promise<void> => {
    isLooking = true;
    const facts = await accessOf(record.run as string)
      .then((access) => access.read())
      .catch(() => null);
    isLooking = false;
    targets.forEach((_target, rank) => dispatch({ kind: 'looked', rank, seesIdleRun: isIdleRunOf(record.job, facts) }));
  };

  const links: readonly HostLink[] = targets.map((target, rank) =>
    hostLink(
      target,
      { rank, folder, recipeFlags: plan.recipeFlags },
      {
        connected: () => dispatch({ kind: 'connected', rank }),
        disconnected: (why) => dispatch({ kind: 'disconnected', rank, why }),
        reported: (number, task) => dispatch({ kind: 'reported', rank, number, task }),
        unusable(error) {
          log('file', error.message);
          recordExit(exitCodeOf(error), error.message);
          settle.reject(error);
        },
        facts(facts) {
          if (rank === state.run?.rank) update({ heard: { facts, atMs: timestampMs() } });
          if (isInBucket || !isRunHostAway()) return;
          const seesIdleRun = isIdleRunOf(record.job, facts, record.heard?.facts?.checkpoint?.step);
          dispatch({ kind: 'looked', rank, seesIdleRun });
        },
        log: plan.printTaskLog,
        note: (text) => log('note', `${target}: ${text}`),
      },
    ),
  );
  const tick = (): void => {
    // `circlet stop` on this machine writes the file, and so needs no login of its own.
    const request = readStopFile(folder);
    if (request === null) dispatch({ kind: 'tick' });
    else dispatch(request === FORCE ? { kind: 'force' } : { kind: 'stop', reason: request });
  };
  const ping = (): void => {
    const asksAll = isRunHostAway();
    links.forEach((link, rank) => link.ping(asksAll || rank === state.run?.rank ? state.run?.folder : undefined));
    if (asksAll && isInBucket && !isLooking) void lookIntoBucket();
    update({});
  };
  const timers = [setInterval(tick, TICK_MS), setInterval(ping, PING_MS)];
  using shutdown = watchForShutdown();
  const unlessShutdown = async (event: Untimed<LauncherEvent>): Promise<void> => {
    if (!(await shutdown.isShutdown())) return dispatch(event);
    // The record stays as a killed launcher leaves it, because the job has not ended.
    log('warn', SHUTDOWN);
    settle.resolve(EXIT.PREEMPTED);
  };
  const stopListening = onStopRequests(
    {
      first: (reason) => void unlessShutdown({ kind: 'stop', reason, isSignal: true }),
      second: () => void unlessShutdown({ kind: 'force' }),
    },
    { ignoresHangup: true },
  );
  try {
    update({});
    tick();
    return await exited;
  } finally {
    timers.forEach(clearInterval);
    stopListening();
    links.forEach((link) => link.close());
  }
}
