import { execFile } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';

/** A SIGHUP within this time of a SIGTERM belongs to it. Signals that are pending together arrive in any order. */
const SAME_KILL_MS = 500;
const SYSTEMCTL_MS = 3_000;

/** Tells systemd's SIGTERM from a person's. */
export interface ShutdownWatch extends Disposable {
  /** Returns whether the stop request that has just come means that this machine, or this login, is going down. */
  isShutdown(): Promise<boolean>;
}

/**
 * Recognises a shutdown by either of two signs. `systemctl is-system-running` prints `stopping`, if it still reaches
 * systemd. And logind gives each login `SendSIGHUP=yes`, so that its processes get a SIGHUP together with the SIGTERM.
 * See systemctl(1) and systemd.kill(5).
 */
export function watchForShutdown(emitter: Pick<NodeJS.Process, 'on' | 'off'> = process): ShutdownWatch {
  const lastMs = { SIGINT: -Infinity, SIGHUP: -Infinity, SIGTERM: -Infinity };
  const signals = Object.keys(lastMs) as (keyof typeof lastMs)[];
  const note = (signal: keyof typeof lastMs): void => void (lastMs[signal] = performance.now());
  signals.forEach((signal) => emitter.on(signal, note));
  return {
    async isShutdown() {
      // Only a person presses Ctrl-C. Nx passes it on as SIGTERM too.
      if (performance.now() - lastMs.SIGINT < SAME_KILL_MS) return false;
      const [state] = await Promise.all([systemState(), sleep(SAME_KILL_MS)]);
      return state === 'stopping' || Math.abs(lastMs.SIGHUP - lastMs.SIGTERM) < SAME_KILL_MS;
    },
    [Symbol.dispose]: () => signals.forEach((signal) => emitter.off(signal, note)),
  };
}

/** Returns an empty text without systemd. The command's exit code is not 0 in any state but `running`. */
function systemState(): Promise<string> {
  return new Promise((resolve) =>
    execFile('systemctl', ['is-system-running'], { timeout: SYSTEMCTL_MS }, (_error, stdout) => resolve(stdout.trim())),
  );
}
