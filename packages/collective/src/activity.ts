/**
 * The progress of one collective op on this rank, from which a hang is diagnosed. It is updated while the op runs, and keeps its
 * last state afterwards. Times are on the clock of `performance.now()`.
 */
export interface CollectiveActivity {
  readonly name: string;
  /** The queue that the op runs on. `bulk` carries gradient buckets, and `urgent` small ops that must not wait. */
  readonly lane: 'bulk' | 'urgent';
  /** The number of the process group, which increases whenever workers join or leave. */
  readonly generation: number;
  /** The op's number on its lane, which is the same on all ranks. */
  readonly sequence: number;
  /** The algorithm's current phase, such as `reduce-scatter`. */
  phase: string;
  /** The step of the algorithm whose messages (frames) this rank is waiting for. */
  step: number;
  /** The index of the first element of the chunk that this rank is waiting for. */
  chunk: number;
  /** The waits that are in progress, by kind. */
  readonly waits: Record<WaitKind, PendingWait | null>;
  readonly beginMs: number;
  /** The time at which the latest wait ended. */
  movedMs: number;
  /** This is null while the op runs. */
  endMs: number | null;
  hasFailed: boolean;
}

/** A rank waits for a frame, for room in its send queue, or for all ranks of its host in shared memory. */
export type WaitKind = 'receive' | 'send' | 'everybody';

export interface PendingWait {
  /** The rank that is waited for, or null for all ranks of the host. */
  readonly peer: number | null;
  readonly sinceMs: number;
}

/**
 * A finished wait inside a collective op, for metrics and timelines. Times are on the clock of `performance.now()`.
 * Where waits of one kind overlap, only the oldest gets that time, so their durations can be added up.
 */
export interface Wait {
  /** The name of the collective op. */
  readonly name: string;
  readonly lane: 'bulk' | 'urgent';
  /** In shared memory, the waits at all barriers of one op are reported as one that ends with the op. */
  readonly kind: WaitKind;
  /** The rank that was waited for, or null for all ranks of the host. */
  readonly peer: number | null;
  readonly beginMs: number;
  readonly endMs: number;
}

/** Starts the record of an op. It lists every field, as a spread takes 25 µs, more than the rest of a small op. */
export function beginActivity(
  { name, lane, generation, sequence }: Pick<CollectiveActivity, 'name' | 'lane' | 'generation' | 'sequence'>,
  nowMs: number,
): CollectiveActivity {
  return {
    name,
    lane,
    generation,
    sequence,
    phase: 'start',
    step: 0,
    chunk: 0,
    waits: { receive: null, send: null, everybody: null },
    beginMs: nowMs,
    movedMs: nowMs,
    endMs: null,
    hasFailed: false,
  };
}

/** Awaits `begin()`, and records the wait in the activity meanwhile. */
export async function trackWait<T>(
  activity: CollectiveActivity,
  kind: WaitKind,
  peer: number | null,
  begin: () => Promise<T>,
): Promise<T> {
  activity.waits[kind] = { peer, sinceMs: performance.now() };
  // A wait that fails stays in the activity, where the diagnosis finds it.
  const result = await begin();
  activity.waits[kind] = null;
  activity.movedMs = performance.now();
  return result;
}
