import { setTimeout as sleep } from 'node:timers/promises';
import { askProgram } from '@circlet/common/internal';

/** A SIGHUP within this time of a SIGTERM belongs to it. Signals that are pending together arrive in any order. */
const SAME_KILL_MS = 500;
const SYSTEMCTL_MS = 3_000;

/** Tells systemd's SIGTERM from a person's. */
export interface ShutdownWatch extends Disposable {
  /** Returns whether the stop request that has just come means that this machine, or this login, is going down. */
  isShutdown(): Promise<boolean>;
}

/**
 * Recognises a shutdown by asking systemd whether it is stopping the machine or this login. Late in a shutdown,
 * `systemctl` may no longer reach systemd. Only then does a SIGHUP with the SIGTERM decide: logind gives each login
 * `SendSIGHUP=yes`, but a terminal whose first process exits sends SIGHUP too. See systemctl(1) and systemd.kill(5).
 */
export function watchForShutdown(
  emitter: Pick<NodeJS.Process, 'on' | 'off'> = process,
  sameKillMs: number = SAME_KILL_MS,
): ShutdownWatch {
  const lastMs = { SIGINT: -Infinity, SIGHUP: -Infinity, SIGTERM: -Infinity };
  const signals = Object.keys(lastMs) as (keyof typeof lastMs)[];
  const note = (signal: keyof typeof lastMs): void => void (lastMs[signal] = performance.now());
  signals.forEach((signal) => emitter.on(signal, note));
  return {
    async isShutdown() {
      // Only a person presses Ctrl-C. Nx passes it on as SIGTERM too.
      if (performance.now() - lastMs.SIGINT < sameKillMs) return false;
      const session = process.env['XDG_SESSION_ID'];
      const [system, login] = await Promise.all([
        systemctl('is-system-running'),
        session === undefined ? null : systemctl('is-active', `session-${session}.scope`),
        sleep(sameKillMs),
      ]);
      if (system === 'stopping' || login === 'deactivating') return true;
      const isUnreachable = system === '' || system === 'unknown';
      return isUnreachable && Math.abs(lastMs.SIGHUP - lastMs.SIGTERM) < sameKillMs;
    },
    [Symbol.dispose]: () => signals.forEach((signal) => emitter.off(signal, note)),
  };
}

/** Returns the state that `systemctl` prints, or null if it is not installed or gives no answer. */
async function systemctl(...args: string[]): Promise<string | null> {
  return (await askProgram('systemctl', args, SYSTEMCTL_MS))?.trim() ?? null;
}
