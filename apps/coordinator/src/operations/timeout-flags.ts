import { UsageError } from '@circlet/common';
import { DEFAULT_TIMEOUTS, type Timeouts } from '../membership/timeouts.ts';

/** `--heartbeat-timeout` and `--hang-timeout`, as text. */
export interface TimeoutFlags {
  readonly heartbeatTimeout?: string;
  readonly hangTimeout?: string;
}

/** Workers report once a second, so a shorter timeout cannot be observed. */
const MIN_SECONDS = 1;
const MAX_SECONDS = 86_400;

/**
 * Each timeout comes from its flag, else from the run that is taken over, else from the environment, else from the defaults.
 *
 * @param stored - The settings of the run that is taken over.
 * @throws UsageError
 */
export function parseTimeouts(
  flags: TimeoutFlags,
  environment: NodeJS.ProcessEnv,
  stored: Partial<Timeouts> = {},
): Timeouts {
  const choose = (key: keyof Timeouts, flag: string, text: string | undefined, variable: string): number =>
    parseSeconds(flag, text) ??
    stored[key] ??
    // An empty variable counts as unset, as it does in a shell.
    parseSeconds(variable, environment[variable] || undefined) ??
    DEFAULT_TIMEOUTS[key];
  const { heartbeatTimeout: heartbeat, hangTimeout: hang } = flags;
  return {
    heartbeatTimeoutMs: choose('heartbeatTimeoutMs', '--heartbeat-timeout', heartbeat, 'CIRCLET_HEARTBEAT_TIMEOUT'),
    hangTimeoutMs: choose('hangTimeoutMs', '--hang-timeout', hang, 'CIRCLET_HANG_TIMEOUT'),
  };
}

/** @returns Milliseconds, or undefined without a text. @throws UsageError */
function parseSeconds(source: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const seconds = Number(text);
  if (!(seconds >= MIN_SECONDS && seconds <= MAX_SECONDS)) {
    throw new UsageError(
      `${source}: expected a number of seconds from ${MIN_SECONDS} to ${MAX_SECONDS}, such as 30 or 2.5, got '${text}'`,
    );
  }
  return Math.round(1000 * seconds);
}
