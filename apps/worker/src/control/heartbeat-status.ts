import type { FlightRecord } from '../telemetry/flight-record.ts';
import type { ControlLink } from './control-link.ts';

/** Often enough for a verdict in seconds. */
const INTERVAL_MS = 1_000;

/**
 * Tells the coordinator every second what this worker does and waits for, and of the last that it did when it is asked or when
 * the run is ended from outside, be that between two generations: whoever is stuck has no other moment for it.
 */
export function sendHeartbeatStatus(
  link: Pick<ControlLink, 'send' | 'ended' | 'onFlightWanted'>,
  flight: FlightRecord,
): Disposable {
  const tellFlight = (): void => link.send('flightRecord', flight.entries());
  link.onFlightWanted(tellFlight);
  link.ended.addEventListener('abort', tellFlight, { once: true });
  const telling = setInterval(() => link.send('whereabouts', flight.whereabouts()), INTERVAL_MS);
  return {
    [Symbol.dispose]() {
      clearInterval(telling);
      link.ended.removeEventListener('abort', tellFlight);
    },
  };
}

/** Tells at once that the event loop is about to stand still, for seconds with a large network: that silence is no hang. */
export function announceCompiling(link: Pick<ControlLink, 'send'>, flight: FlightRecord): Disposable {
  const compiling = flight.meanwhile('compiling');
  link.send('whereabouts', flight.whereabouts());
  return compiling;
}
