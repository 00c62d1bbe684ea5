import { SHARD_PATIENCE_MS } from '@circlet/protocol/internal';

/** How long a stall may last before the coordinator acts on it. Users set both; the other timeouts of a run follow from them. */
export interface Timeouts {
  /** A worker whose process is stopped, or whose network is down, is not lost before this time. */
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
 * How long the coordinator waits for a silent connection between hosts. TCP doubles the pause between its retransmissions,
 * up to two minutes, so a connection may stay silent after an outage for as long again.
 */
export function linkTimeoutMs({ heartbeatTimeoutMs = DEFAULT_TIMEOUTS.heartbeatTimeoutMs }: Partial<Timeouts>): number {
  return heartbeatTimeoutMs + Math.min(heartbeatTimeoutMs, 120_000) + 1_000;
}

/**
 * How long a worker's own sockets wait for a silent peer or coordinator. It is longer than the link timeout, so that the
 * coordinator, which sees all workers, is the first to decide who is lost.
 */
export function peerTimeoutMs(timeouts: Partial<Timeouts>): number {
  return linkTimeoutMs(timeouts) + 3_000;
}

/** A worker notices a reset by its next heartbeat, within a second, and then needs a handshake. */
export const RECONNECT_WAIT_MS = 3_000;

/** A worker that counts as lost has this much longer to return, if its process may still exist. It is then replaced. */
export const RETURN_MS = 30_000;

/** How long a process may be out of reach before others give up on it. */
function absenceTimeoutMs(timeouts: Timeouts): number {
  return Math.max(30_000, peerTimeoutMs(timeouts));
}

/** How long two tasks may be cut off from each other. A task's workers end with it, so it outlasts their own timeouts. */
export function taskTimeoutMs(timeouts: Timeouts, hasShardedHead: boolean): number {
  return Math.max(absenceTimeoutMs(timeouts), hasShardedHead ? SHARD_PATIENCE_MS + 10_000 : 0);
}

/**
 * How long a starting job's workers try to reach the coordinator, and then each other. The upper bound reports a firewall
 * within three minutes.
 */
export function joinTimeoutMs(timeouts: Partial<Timeouts>): number {
  return Math.min(120_000, Math.max(60_000, peerTimeoutMs(timeouts)));
}

/**
 * How long a connected worker's event loop may send nothing before the worker is lost. It sends a status every second
 * while it trains, but cannot while it traces its graphs, evaluates, or opens its data on a disk that stalls for ten minutes.
 */
export function silenceTimeouts(timeouts: Timeouts): { silenceMs: number; buildingSilenceMs: number } {
  const silenceMs = Math.max(absenceTimeoutMs(timeouts), 2 * timeouts.hangTimeoutMs);
  return { silenceMs, buildingSilenceMs: Math.max(660_000, silenceMs) };
}

/** Returns whether a phase computes metrics on the worker's event loop, which then sends no heartbeats. */
export function isEvaluating(phase: string): boolean {
  return phase === 'validation' || phase === 'evaluation';
}
