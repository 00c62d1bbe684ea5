/** How long a stall may last before the coordinator acts on it. Users set both; the other timeouts of a run follow from them. */
export interface Timeouts {
  /** A worker is lost when its ZeroMQ thread has not answered a heartbeat for this long. */
  readonly heartbeatTimeoutMs: number;
  /** A pause in training that is shorter than this is never a hang, however fast the steps are. */
  readonly hangTimeoutMs: number;
}

export const DEFAULT_TIMEOUTS: Timeouts = { heartbeatTimeoutMs: 2_000, hangTimeoutMs: 5_000 };

/** Returns the time between ZeroMQ's heartbeats. It grows, so that a coordinator sends at most 1,024 in a second. */
export function pingIntervalMs(maxWorkers: number): number {
  return 250 * Math.max(1, Math.ceil(maxWorkers / 256));
}

/**
 * How long a worker's own sockets wait for a silent peer or coordinator. It is longer than the heartbeat timeout, so that the
 * coordinator, which sees all workers, is the first to decide who is lost.
 */
export function peerTimeoutMs({ heartbeatTimeoutMs = DEFAULT_TIMEOUTS.heartbeatTimeoutMs }: Partial<Timeouts>): number {
  return Math.max(5_000, heartbeatTimeoutMs + 3_000);
}

/**
 * How long a connected worker's event loop may send nothing before the worker is lost. It sends a status every second
 * while it trains, but cannot while it traces its graphs or evaluates.
 */
export function silenceTimeouts(timeouts: Timeouts): { silenceMs: number; buildingSilenceMs: number } {
  const silenceMs = Math.max(30_000, 2 * timeouts.heartbeatTimeoutMs, 2 * timeouts.hangTimeoutMs);
  return { silenceMs, buildingSilenceMs: Math.max(300_000, silenceMs) };
}

/** Returns whether a phase computes metrics on the worker's event loop, which then sends no heartbeats. */
export function isEvaluating(phase: string): boolean {
  return phase === 'validation' || phase === 'evaluation';
}
