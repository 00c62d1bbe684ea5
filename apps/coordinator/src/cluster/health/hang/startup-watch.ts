import type { ControlBodies } from '@circlet/protocol';
import { describe } from '../../membership/describe.ts';
import { isTraining, type MembershipState } from '../../membership/state.ts';
import type { CpuWatch } from './cpu-watch.ts';
import { IDLE_SECONDS, longLimitSeconds } from './deadline.ts';

/**
 * Watches the time in which nobody trains, because workers open their data, build their graphs or restore a checkpoint.
 * These phases have no usual length. They count as hung when no worker's heartbeat changes and none uses the CPU, and
 * are ended when no heartbeat has changed for at least an hour.
 */
export interface StartupWatch {
  receive(id: string, heartbeat: ControlBodies['heartbeat'], nowMs: number): void;
  tick(state: MembershipState, nowMs: number): void;
}

export interface StartupListeners {
  readonly began: (text: string) => void;
  readonly becamePermanent: (text: string) => void;
  /** Is called every second with the hang's duration, and with 0 when it ends. */
  readonly lasts: (seconds: number) => void;
}

/** @param floorSeconds - The hang timeout. */
export function startupWatch(listeners: StartupListeners, floorSeconds: number, cpu: CpuWatch): StartupWatch {
  const progressByWorker = new Map<string, string>();
  let lastProgressMs: number | null = null;
  let wasHung = false;
  return {
    receive(id, { phase, step, shareDone }, nowMs) {
      const progress = `${phase} ${step} ${shareDone}`;
      if (progressByWorker.get(id) !== progress) lastProgressMs = nowMs;
      progressByWorker.set(id, progress);
    },
    tick(state, nowMs) {
      // This forgets the workers that have left. The next heartbeats add the others again.
      if (progressByWorker.size > state.members.length) progressByWorker.clear();
      // A worker is busy unless it waits for the next generation or has finished.
      const busy = state.members.filter(({ waitingReport, finished }) => waitingReport === null && finished === null);
      const [first] = busy;
      if (first === undefined || isTraining(state) || lastProgressMs === null) lastProgressMs = nowMs;
      const seconds = (nowMs - lastProgressMs) / 1000;
      const isPermanent = seconds >= longLimitSeconds(floorSeconds);
      const idleSeconds = Math.min(seconds, ...busy.map(({ id }) => cpu.idleSeconds(id) ?? 0));
      const isHung = isPermanent || idleSeconds >= Math.max(floorSeconds, IDLE_SECONDS);
      if (isHung || wasHung) listeners.lasts(isHung ? seconds : 0);
      if (isHung && first !== undefined) {
        const text = `no worker has made progress for ${seconds.toFixed(0)} s, and ${describe(first)} is in the phase '${first.activity}'`;
        if (!wasHung) listeners.began(text);
        if (isPermanent) listeners.becamePermanent(text);
      }
      if (isPermanent) lastProgressMs = nowMs;
      wasHung = isHung;
    },
  };
}
