import type { FlightRecord } from '../telemetry/flight-record.ts';
import { isHostBusy } from '../telemetry/step-timing/host-load.ts';
import type { ControlLink } from './control-link.ts';

/** This interval lets the coordinator locate a hang within seconds. */
const INTERVAL_MS = 1_000;

/**
 * Sends `whereabouts` to the coordinator every second. It also sends the flight record on request and when the run is
 * aborted, because a hung worker has no other chance to send it.
 */
export function sendHeartbeatStatus(
  link: Pick<ControlLink, 'send' | 'ended' | 'onFlightWanted'>,
  flight: FlightRecord,
): Disposable {
  const sendFlightRecord = (): void => link.send('flightRecord', flight.entries());
  link.onFlightWanted(sendFlightRecord);
  link.ended.addEventListener('abort', sendFlightRecord, { once: true });
  const timer = setInterval(() => sendWhereabouts(link, flight), INTERVAL_MS);
  return {
    [Symbol.dispose]() {
      clearInterval(timer);
      link.ended.removeEventListener('abort', sendFlightRecord);
    },
  };
}

/** Reports a compilation, which may take minutes or block the event loop, so that it is not taken for a hang. */
export function announceCompiling(link: Pick<ControlLink, 'send' | 'sendHeartbeat'>, flight: FlightRecord): Disposable {
  // The coordinator's hang detection reads the phase from `whereabouts`, and its silence limit from the last heartbeat.
  const reportPhase = (): void => {
    sendWhereabouts(link, flight);
    link.sendHeartbeat();
  };
  const compiling = flight.overridePhase('compiling');
  reportPhase();
  return {
    [Symbol.dispose]() {
      compiling[Symbol.dispose]();
      // Otherwise a worker that stalls before its next report would get a compilation's long deadline.
      reportPhase();
    },
  };
}

function sendWhereabouts(link: Pick<ControlLink, 'send'>, flight: FlightRecord): void {
  link.send('whereabouts', { ...flight.whereabouts(), isHostBusy: isHostBusy() });
}
