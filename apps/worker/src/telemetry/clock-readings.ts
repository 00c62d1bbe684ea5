import { type ClockReading, clockReading, type ControlBodies } from '@circlet/protocol';

/** Measures the offset between this worker's clock and the coordinator's, to align the timelines of all ranks. */
export interface ClockReadings extends Disposable {
  /** Records the coordinator's reply to a clock query. */
  answered(answer: ControlBodies['clockAnswer']): void;
  /** Returns the readings since the last call. */
  take(): readonly ClockReading[];
}

export interface ClockReadingsDependencies {
  readonly ask: (question: ControlBodies['clockQuestion']) => void;
  readonly nowMs: () => number;
  readonly intervalMs: number;
}

/** Queries the coordinator's clock now and then at every interval. */
export function readClocks({ ask, nowMs, intervalMs }: ClockReadingsDependencies): ClockReadings {
  let readings: ClockReading[] = [];
  const question = (): void => ask({ askedMs: nowMs() });
  question();
  const timer = setInterval(question, intervalMs);
  return {
    answered({ askedMs, coordinatorMs }) {
      readings.push(clockReading(askedMs, coordinatorMs, nowMs()));
    },
    take() {
      const taken = readings;
      readings = [];
      return taken;
    },
    [Symbol.dispose]: () => clearInterval(timer),
  };
}
