import { join } from 'node:path';
import { homeFolder } from '@circlet/common/system';
import type { BuiltWorker } from '../build-worker.ts';
import type { ControlLink } from '../control/control-link.ts';
import { announceCompiling } from '../control/heartbeat-status.ts';
import { CoordinatorGoneError } from '../errors.ts';
import { type FlightRecord, flightRecord } from './flight-record.ts';
import { lockOf, writeLocalFlightRecord } from './local-flight-record.ts';

/** Starts the log of the worker's last operations, which diagnoses hangs like PyTorch's NCCL flight recorder. */
export function startFlightRecord(
  { engine, metrics }: BuiltWorker,
  link: ControlLink,
  runDirectory: string,
  printWarning: (text: string) => void,
): FlightRecord {
  const flight = flightRecord(() => performance.now());
  // A graph compiles in its first run. Meanwhile `flight.override` is reported as the worker's phase.
  engine.onFirstRun?.(() => announceCompiling(link, flight));
  link.onPhaseWanted(() => flight.override);
  const lock = lockOf(runDirectory);
  const save = (): void => {
    const { reason } = link.ended as { readonly reason: unknown };
    // The coordinator normally collects each worker's log of its last operations. Without it, each writes its own.
    if (!(reason instanceof CoordinatorGoneError)) return;
    const fallbackFolder = join(homeFolder(), '.circlet');
    const where = { runDirectory, lock, fallbackFolder, cause: reason.message, rank: metrics.rank };
    const file = writeLocalFlightRecord(where, flight);
    if (file !== null) printWarning(`This worker's last operations are recorded in ${file}`);
  };
  link.ended.addEventListener('abort', save, { once: true });
  return flight;
}
