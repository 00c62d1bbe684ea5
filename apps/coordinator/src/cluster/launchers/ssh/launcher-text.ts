// The sentences with which the launcher explains its state.
import { EXIT, listSome } from '@circlet/common';
import { whyAllAreNeeded } from './absent-hosts.ts';
import type { Disconnection } from './connection.ts';
import { type HostState, isIdle, type LauncherState, leaderOf } from './launcher-state.ts';
import type { TaskState } from './messages.ts';

/** Completes the sentence "Task 1 on b …". */
export function howItEnded({ end, error }: TaskState): string {
  const why = error === undefined ? '' : ` (${error.replace(/\.$/, '')})`;
  if (end?.code != null) return `exited with code ${end.code}${why}`;
  return end?.signal == null ? 'was killed, or its host has restarted' : `was killed by ${end.signal}`;
}

/** Says how an attempt has ended. `code` is the coordinator's exit code, which another host may have reported. */
export function describeEnd(state: LauncherState, code: number | null | undefined): string {
  const { target, task } = leaderOf(state);
  if (code === undefined) return `The coordinator on ${target} does not answer, and no longer writes the run’s status`;
  if (code === EXIT.PREEMPTED && task.error === undefined) {
    return `The coordinator on ${target} has exited, because a host that the job needs was preempted`;
  }
  return `The coordinator on ${target} ${howItEnded(code == null ? task : { ...task, end: { code } })}`;
}

export function describeOutage(host: HostState, { cause, code, text }: Disconnection): string {
  const next = isIdle(host) ? 'The launcher keeps trying.' : 'Its task may still run, so the launcher only reconnects.';
  if (cause === 'lost')
    return `The ssh connection to ${host.target} is lost${text === '' ? '' : ` (${text})`}. ${next}`;
  if (cause === 'refused') {
    return `${host.target} refuses a new ssh login (${text}). ${next} If your key was in a forwarded agent, that agent may have gone with your terminal.`;
  }
  return `ssh reaches ${host.target}, but Circlet exited there with code ${code}. ${next} The host printed: ${text || 'nothing'}`;
}

/** Says what the launcher waits for between two attempts, and returns null while one runs. */
export function describeWait(state: LauncherState): string | null {
  const { hosts, overMs, attempt, stop } = state;
  if (overMs === null || stop !== null) return null;
  const away = listSome(hosts.filter(({ link }) => link !== 'up').map(({ target }) => target));
  if (attempt === 0) return `The launcher is connecting to ${away || 'the hosts'}.`;
  if (hosts.every(({ link }) => link === 'up')) return 'The launcher is about to restart the job.';
  const restarts = `The launcher restarts the job when it can reach ${away} again`;
  if (hosts.every(({ link }) => link !== 'up')) return `${restarts}.`;
  const why = whyAllAreNeeded(state);
  return why === null
    ? `${restarts}, or on the other hosts after --worker-wait.`
    : `${restarts}. The other hosts cannot train alone, because ${why}.`;
}
