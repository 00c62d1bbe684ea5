import { UsageError } from '@circlet/common';
import { DEFAULT_TIMEOUTS, type Timeouts } from '../cluster/membership/timeouts.ts';

/** `--heartbeat-timeout` and `--hang-timeout`, in seconds. */
export interface TimeoutFlags {
  readonly heartbeatTimeout?: number;
  readonly hangTimeout?: number;
}

/** Workers report once a second, so a shorter timeout cannot be observed. */
const MIN_SECONDS = 1;
const MAX_SECONDS = 86_400;

/**
 * Each timeout comes from its flag, else from `stored`, else from the environment, else from the defaults. While workers are
 * debugged, one without a flag is a day.
 *
 * @param stored - The settings of a run whose dead coordinator this one replaces.
 * @throws UsageError
 */
export function parseTimeouts(
  flags: TimeoutFlags,
  environment: NodeJS.ProcessEnv,
  stored: Partial<Timeouts> = {},
): Timeouts {
  const choose = (key: keyof Timeouts, seconds: number | undefined, variable: string): number => {
    if (seconds !== undefined) return Math.round(1000 * seconds);
    // A worker at a breakpoint looks like one that hangs.
    if (environment['CIRCLET_INSPECT_PORT']) return 1000 * MAX_SECONDS;
    // An empty variable counts as unset, as it does in a shell.
    const text = environment[variable];
    return stored[key] ?? (text ? Math.round(1000 * timeoutSeconds(variable, text)) : DEFAULT_TIMEOUTS[key]);
  };
  return {
    heartbeatTimeoutMs: choose('heartbeatTimeoutMs', flags.heartbeatTimeout, 'CIRCLET_HEARTBEAT_TIMEOUT'),
    hangTimeoutMs: choose('hangTimeoutMs', flags.hangTimeout, 'CIRCLET_HANG_TIMEOUT'),
  };
}

/** Parses the timeout that a flag or a variable gives. @throws UsageError */
export function timeoutSeconds(source: string, value: unknown): number {
  const seconds = Number(value);
  if (seconds >= MIN_SECONDS && seconds <= MAX_SECONDS) return seconds;
  throw new UsageError(
    `${source}: expected a number of seconds from ${MIN_SECONDS} to ${MAX_SECONDS}, such as 30 or 2.5, got '${String(value)}'`,
  );
}
