// A job may restart without hosts that stay away. It keeps their workers' slots, so they join when they return.
import { type HostState, isIdle, type LauncherState, leaderOf } from './launcher-state.ts';

/** The remaining hosts may lack the memory for the run, so the other restarts are kept for the return of all. */
const MAX_RETRIES_WITHOUT_HOSTS = 10;

/** Says why the hosts that answer cannot train without the others, or returns null if they can. */
export function whyAllAreNeeded({ hosts, limits, run, numRetries }: LauncherState): string | null {
  if (limits === null || run === null) return 'the job has not opened its run yet';
  const present = hosts.filter(({ link }) => link === 'up');
  const numWorkers = present.reduce((sum, { share }) => sum + (share?.numWorkers ?? 0), 0);
  if (numWorkers < limits.minWorkers) return 'they have fewer workers than --min-workers';
  if (!present.some((host) => host.seesIdleRun || host === hosts[run.rank])) return 'none of them has the run’s folder';
  return numRetries < MAX_RETRIES_WITHOUT_HOSTS ? null : 'the job has failed too often';
}

/** Returns the hosts to leave out of the next attempt, or null if that attempt must wait. */
export function hostsToLeaveOut(state: LauncherState, nowMs: number): HostState[] | null {
  const { hosts, limits } = state;
  if (hosts.some((host) => host.link === 'up' && !isIdle(host))) return null;
  const absent = hosts.filter(({ link }) => link !== 'up');
  if (absent.length === 0) return [];
  const isOverdue = ({ outage }: HostState): boolean =>
    outage !== null && limits !== null && nowMs - outage.sinceMs >= limits.waitMs;
  return absent.every(isOverdue) && whyAllAreNeeded(state) === null ? absent : null;
}

/**
 * Tells whether to give up on a coordinator whose host is silent. All other tasks must have lost it, and it must have
 * ceased to write the run's status. If it wakes after all, it finds that it has lost the run's lock.
 */
export function isCoordinatorGone(state: LauncherState, nowMs: number): boolean {
  if (state.stop !== null || !state.hosts.some(({ seesIdleRun }) => seesIdleRun)) return false;
  return hostsToLeaveOut(state, nowMs)?.includes(leaderOf(state)) === true;
}
