import { type ControlBodies, formatFlightRecordFile, tellsOfTraining, type WorkerFlight } from '@circlet/protocol';

/** A worker that takes part, or did. */
export interface FlightMember {
  readonly id: string;
  readonly rank: number;
  readonly host: string;
  readonly pid: number;
}

/** What all workers did last, written into the run's folder whenever something went wrong. */
export interface FlightRecords {
  heard(id: string, record: ControlBodies['flightRecord']): void;
  /**
   * Asks, waits for the answers for a while, and writes.
   * @param cause in a sentence
   * @param present who of them can answer; default: all
   */
  ask(cause: string, members: readonly FlightMember[], present?: readonly FlightMember[]): Promise<void>;
  /** Writes what was heard without asking: workers that leave tell by themselves. Nothing where nobody has trained. */
  write(cause: string, members: readonly FlightMember[]): void;
}

export interface FlightRecordsDependencies {
  readonly want: (id: string) => void;
  readonly nowMs: () => number;
  readonly date: () => Date;
  /** What a worker has last said of where it is. */
  readonly latest: (
    id: string,
  ) => { readonly whereabouts: ControlBodies['whereabouts']; readonly secondsAgo: number } | null;
  /** Writes a file of the run's folder. */
  readonly store: (name: string, text: string) => void;
  readonly told: (text: string) => void;
  readonly failed: (text: string) => void;
  /** Of the first one; default: 1. */
  readonly firstNumber?: number;
  /** For whoever does not answer. Default: enough for a worker on a busy host. */
  readonly patienceMs?: number;
}

/** In a run's folder. */
export function flightRecordName(number: number): string {
  return `flight-record-${number}.json`;
}

export function flightRecords(dependencies: FlightRecordsDependencies): FlightRecords {
  const { want, nowMs, date, latest, store, told, failed, patienceMs = 10_000 } = dependencies;
  const records = new Map<string, { readonly record: ControlBodies['flightRecord']; readonly atMs: number }>();
  const listeners = new Set<() => void>();
  let number = (dependencies.firstNumber ?? 1) - 1;

  const write = (cause: string, members: readonly FlightMember[]): void => {
    if (![...records.values()].some(({ record }) => tellsOfTraining(record))) return;
    const name = flightRecordName(++number);
    try {
      store(name, formatFlightRecordFile(cause, flightsOf(members), date()));
      told(name);
    } catch (error) {
      failed(`cannot write ${name}: ${(error as Error).message}`);
    }
  };

  const flightsOf = (members: readonly FlightMember[]): WorkerFlight[] =>
    members
      .toSorted((a, b) => a.rank - b.rank)
      .map(({ id, rank, host, pid }) => {
        const last = records.get(id);
        const where = latest(id);
        return {
          rank,
          host,
          pid,
          whereabouts: where === null ? null : { secondsAgo: where.secondsAgo, ...where.whereabouts },
          record: last === undefined ? null : { secondsAgo: (nowMs() - last.atMs) / 1000, ...last.record },
        };
      });

  return {
    heard(id, record) {
      records.set(id, { record, atMs: nowMs() });
      listeners.forEach((listener) => listener());
    },
    async ask(cause, members, present = members) {
      const askedMs = nowMs();
      present.forEach(({ id }) => want(id));
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, patienceMs);
        const look = (): void => {
          if (!present.every(({ id }) => (records.get(id)?.atMs ?? -Infinity) >= askedMs)) return;
          clearTimeout(timer);
          listeners.delete(look);
          resolve();
        };
        listeners.add(look);
      });
      write(cause, members);
    },
    write,
  };
}
