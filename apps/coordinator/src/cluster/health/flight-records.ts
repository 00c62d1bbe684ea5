import { type ControlBodies, formatFlightRecordFile, tellsOfTraining, type WorkerFlight } from '@circlet/protocol';

/** A current or former member of the run. */
export interface FlightMember {
  readonly id: string;
  readonly rank: number;
  readonly host: string;
  readonly pid: number;
}

/**
 * Writes each worker's last operations and current phase to the run folder after a failure or hang, like PyTorch's
 * flight recorder.
 */
export interface FlightRecords {
  receive(id: string, record: ControlBodies['flightRecord']): void;
  /**
   * Requests the records, waits a while for them, and writes the file.
   *
   * @param cause - A sentence that says what went wrong.
   * @param present - The members that can still answer. The default is all.
   */
  collect(cause: string, members: readonly FlightMember[], present?: readonly FlightMember[]): Promise<void>;
  /** Writes the records that exiting workers have sent unasked. It writes nothing if no worker has trained. */
  write(cause: string, members: readonly FlightMember[]): void;
}

export interface FlightRecordsDependencies {
  readonly request: (id: string) => void;
  readonly nowMs: () => number;
  readonly date: () => Date;
  /** Returns a worker's last reported status and its age. */
  readonly latest: (
    id: string,
  ) => { readonly whereabouts: ControlBodies['whereabouts']; readonly secondsAgo: number } | null;
  /** Writes a file of the run's folder. */
  readonly store: (name: string, text: string) => void;
  readonly onWritten: (fileName: string) => void;
  readonly failed: (text: string) => void;
  /** The number of the first file. The default is 1. */
  readonly firstNumber?: number;
  /** How long to wait for answers. The default is enough for a worker on a busy host. */
  readonly timeoutMs?: number;
}

export function flightRecordName(number: number): string {
  return `flight-record-${number}.json`;
}

export function flightRecords(dependencies: FlightRecordsDependencies): FlightRecords {
  const { request, nowMs, date, latest, store, onWritten, failed, timeoutMs = 10_000 } = dependencies;
  const records = new Map<string, { readonly record: ControlBodies['flightRecord']; readonly atMs: number }>();
  const recordListeners = new Set<(id: string) => void>();
  let lastFileNumber = (dependencies.firstNumber ?? 1) - 1;

  const write = (cause: string, members: readonly FlightMember[]): void => {
    // The file would explain nothing if no record shows that its worker has begun to train.
    if (![...records.values()].some(({ record }) => tellsOfTraining(record))) return;
    const name = flightRecordName(++lastFileNumber);
    try {
      store(name, formatFlightRecordFile(cause, flightsOf(members), date()));
      onWritten(name);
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
    receive(id, record) {
      records.set(id, { record, atMs: nowMs() });
      recordListeners.forEach((listener) => listener(id));
    },
    async collect(cause, members, present = members) {
      const awaited = new Set(present.map(({ id }) => id));
      present.forEach(({ id }) => request(id));
      await new Promise<void>((resolve) => {
        const stopWaiting = (): void => {
          clearTimeout(timer);
          recordListeners.delete(checkAnswers);
          resolve();
        };
        const checkAnswers = (id: string): void => {
          awaited.delete(id);
          if (awaited.size === 0) stopWaiting();
        };
        const timer = setTimeout(stopWaiting, timeoutMs);
        recordListeners.add(checkAnswers);
      });
      write(cause, members);
    },
    write,
  };
}
