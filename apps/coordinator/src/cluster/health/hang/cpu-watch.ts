/** Tells from the workers' heartbeats which of them compute, and which only wait. */
export interface CpuWatch {
  /** Records the CPU time that a worker's process has used so far. */
  receive(id: string, cpuSeconds: number, nowMs: number): void;
  /**
   * Returns for how long a worker has been seen to leave the CPU idle, or null if it has reported no CPU time. The time
   * stands still while the worker sends no heartbeats.
   */
  idleSeconds(id: string): number | null;
}

const WINDOW_MS = 3_000;
/** A worker that only sends its reports uses less than this fraction of a core. */
const IDLE_CORES = 0.05;

export function cpuWatch(): CpuWatch {
  const readings = new Map<string, { readonly cpuSeconds: number; readonly atMs: number; readonly idleMs: number }>();
  return {
    receive(id, cpuSeconds, atMs) {
      const last = readings.get(id);
      if (last === undefined) return void readings.set(id, { cpuSeconds, atMs, idleMs: 0 });
      const elapsedMs = atMs - last.atMs;
      if (elapsedMs < WINDOW_MS) return;
      const isIdle = 1000 * (cpuSeconds - last.cpuSeconds) < IDLE_CORES * elapsedMs;
      readings.set(id, { cpuSeconds, atMs, idleMs: isIdle ? last.idleMs + elapsedMs : 0 });
    },
    idleSeconds(id) {
      const last = readings.get(id);
      return last === undefined ? null : last.idleMs / 1000;
    },
  };
}
