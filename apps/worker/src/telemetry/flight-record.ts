import type { CollectiveActivity } from '@circlet/collective';
import type { ControlBodies } from '@circlet/protocol';

type Entry = ControlBodies['flightRecord']['entries'][number];
type Waiting = ControlBodies['whereabouts']['waiting'][number];

/**
 * A ring buffer of this worker's last step phases and collective ops, like PyTorch's NCCL flight recorder. It explains
 * hangs. An entry refers to the live operation instead of copying it, so recording is nearly free and an entry is
 * current when it is read.
 */
export interface FlightRecord {
  /** Starts a generation, whose first phase is `building` the graphs. */
  begin(generation: number, worldSize?: number): void;
  /** A wait inside NCCL cannot be seen. So for the rest of the generation, computing gradients counts as a wait for all ranks. */
  useNccl(): void;
  /** Ends the current phase of a step and starts the next. */
  phase(step: number, phase: string): void;
  /** Records progress without a collective op, such as a batch of an evaluation, so that the phase looks alive. */
  markProgress(): void;
  /** Reports `label` instead of the current phase until the result is disposed of. */
  overridePhase(label: string): Disposable;
  /** The label that is reported instead of the current phase, or null. */
  readonly override: string | null;
  /** Tells whether a label has replaced the phase at any time since `sinceMs`. */
  wasOverridden(sinceMs: number): boolean;
  /** Records a collective op that has started. */
  collective(activity: Readonly<CollectiveActivity>): void;
  /** Returns the current phase, its idle time and the pending waits, for the coordinator's hang detection. */
  whereabouts(): ControlBodies['whereabouts'];
  /** Returns the entries, oldest first. In a large run they are only the last ones, and the last phase. */
  entries(): ControlBodies['flightRecord'];
}

interface PhaseActivity {
  readonly phase: string;
  readonly beginMs: number;
  /** The time at which the phase last made progress, from which its idle time is counted. */
  movedMs: number;
  endMs: number | null;
}

interface RingEntry {
  readonly generation: number;
  readonly step: number;
  readonly activity: PhaseActivity | Readonly<CollectiveActivity>;
}

/** This holds about ten steps of a network with ten gradient buckets, and makes a message of about 30 kB. */
const CAPACITY = 256;
/** The coordinator collects all workers' records in one file, so they share this number of entries. */
const MAX_ENTRIES_OF_ALL = 64 * CAPACITY;

const IN_NCCL = { name: 'NCCL', lane: 'nccl', sequence: 0, phase: '', chunk: 0, kind: 'everybody', peer: -1 };

export function flightRecord(nowMs: () => number): FlightRecord {
  const ring: RingEntry[] = [];
  let next = 0;
  let [generation, step] = [0, 0];
  let maxEntries = CAPACITY;
  let usesNccl = false;
  const newPhase = (phase: string, atMs: number): PhaseActivity => ({
    phase,
    beginMs: atMs,
    movedMs: atMs,
    endMs: null,
  });
  let current = newPhase('building', nowMs());
  const overrides: string[] = [];
  let overrideEndMs = -Infinity;
  const append = (activity: RingEntry['activity']): void => {
    ring[next] = { generation, step, activity };
    next = (next + 1) % CAPACITY;
  };
  const inOrder = (): RingEntry[] => [...ring.slice(next), ...ring.slice(0, next)];
  const switchPhase = (phase: string): void => {
    const atMs = nowMs();
    current.endMs = atMs;
    current = newPhase(phase, atMs);
  };
  return {
    begin(nextGeneration, worldSize = 1) {
      maxEntries = Math.ceil(MAX_ENTRIES_OF_ALL / worldSize);
      generation = nextGeneration;
      usesNccl = false;
      switchPhase('building');
    },
    useNccl: () => void (usesNccl = true),
    phase(nextStep, phase) {
      switchPhase(phase);
      step = nextStep;
      append(current);
    },
    markProgress: () => void (current.movedMs = nowMs()),
    overridePhase(label) {
      overrides.push(label);
      return {
        [Symbol.dispose]() {
          overrides.splice(overrides.indexOf(label), 1);
          current.movedMs = overrideEndMs = nowMs();
        },
      };
    },
    wasOverridden: (sinceMs) => overrides.length > 0 || overrideEndMs > sinceMs,
    get override() {
      return overrides.at(-1) ?? null;
    },
    collective: append,
    whereabouts() {
      const atMs = nowMs();
      const collectives = ring.flatMap(({ generation: entryGeneration, activity }) =>
        entryGeneration === generation && isCollective(activity) ? [activity] : [],
      );
      const progressTimes = collectives.map(({ movedMs, endMs }) => Math.max(movedMs, endMs ?? 0));
      const waiting = collectives
        .filter(({ endMs }) => endMs === null)
        .flatMap((activity) => pendingWaits(activity).map((wait) => waitMessage(activity, wait, atMs)));
      const idleSeconds = (atMs - Math.max(current.movedMs, ...progressTimes)) / 1000;
      const phase = overrides.at(-1) ?? current.phase;
      if (usesNccl && phase === 'gradients' && waiting.length === 0) waiting.push({ ...IN_NCCL, seconds: idleSeconds });
      return { generation, step, phase, idleSeconds, waiting };
    },
    entries() {
      const atMs = nowMs();
      const all = inOrder();
      const lastPhase = all.findLastIndex(({ activity }) => !isCollective(activity));
      const kept = all.filter((_, index) => index >= all.length - maxEntries || index === lastPhase);
      return { entries: kept.map((entry) => entryMessage(entry, atMs)) };
    },
  };
}

/** Only a collective op has a `lane`, the queue that it runs on. */
function isCollective(activity: RingEntry['activity']): activity is Readonly<CollectiveActivity> {
  return 'lane' in activity;
}

type PendingWait = ReturnType<typeof pendingWaits>[number];

/** Lists what an op waits for: a peer's message, room to send, or all ranks of this host. */
function pendingWaits({ waits }: Readonly<CollectiveActivity>) {
  return (['receive', 'send', 'everybody'] as const).flatMap((kind) => {
    const wait = waits[kind];
    return wait === null ? [] : [{ kind, ...wait }];
  });
}

/** An op's `phase` is a part of its algorithm, such as `reduce-scatter`, and not a phase of the training step. */
function waitMessage(
  { name, lane, sequence, phase, chunk }: Readonly<CollectiveActivity>,
  { kind, peer, sinceMs }: PendingWait,
  atMs: number,
): Waiting {
  return { name, lane, sequence, phase, chunk, kind, peer: peer ?? -1, seconds: (atMs - sinceMs) / 1000 };
}

function entryMessage({ generation, step, activity }: RingEntry, atMs: number): Entry {
  const { beginMs, endMs } = activity;
  const times = { beganAgo: (atMs - beginMs) / 1000, endedAgo: endMs === null ? -1 : (atMs - endMs) / 1000 };
  if (!isCollective(activity)) {
    const emptyOpFields = { lane: '', sequence: 0, phase: '', chunk: 0, waits: [], failed: false };
    return { generation, step, kind: 'phase', name: activity.phase, ...emptyOpFields, ...times };
  }
  const { name, lane, sequence, phase, chunk, hasFailed: failed } = activity;
  const waits = pendingWaits(activity).map(
    ({ kind, peer }) => ({ receive: `receive from ${peer}`, send: `send to ${peer}`, everybody: 'everybody' })[kind],
  );
  return { generation, step, kind: 'collective', name, lane, sequence, phase, chunk, waits, failed, ...times };
}
