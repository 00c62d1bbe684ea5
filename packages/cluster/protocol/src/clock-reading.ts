import type { ControlBodies } from './control.ts';

/** A worker's clock and the coordinator's at the same moment, with the uncertainty. */
export type ClockReading = ControlBodies['trace']['readings'][number];

/**
 * Relates the two clocks from one request and its reply. As in NTP, the reply is assumed to be written halfway through
 * the round trip, give or take half of it.
 *
 * @param askedMs - When the worker sent the request, on its clock.
 * @param answeredMs - When the coordinator replied, on its clock.
 * @param receivedMs - When the worker received the reply, on its clock.
 */
export function clockReading(askedMs: number, answeredMs: number, receivedMs: number): ClockReading {
  const uncertaintyMs = (receivedMs - askedMs) / 2;
  return { workerMs: (askedMs + receivedMs) / 2, coordinatorMs: answeredMs, uncertaintyMs };
}
