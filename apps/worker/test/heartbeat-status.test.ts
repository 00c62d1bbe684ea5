import { describe, expect, it } from 'vitest';
import { sendHeartbeatStatus } from '../src/control/heartbeat-status.ts';
import { flightRecord } from '../src/telemetry/flight-record.ts';

describe('sendHeartbeatStatus', () => {
  function part() {
    const over = new AbortController();
    const said: string[] = [];
    let ask: () => void = () => undefined;
    const telling = sendHeartbeatStatus(
      {
        send: (kind: string) => void said.push(kind),
        ended: over.signal,
        onFlightWanted: (listener) => (ask = listener),
      },
      flightRecord(() => 0),
    );
    return { over, said, telling, ask: () => ask() };
  }

  it('sends the flight record on request and when the run is aborted', () => {
    const { over, said, telling, ask } = part();
    ask();
    over.abort(new Error('over'));
    telling[Symbol.dispose]();
    expect(said).toEqual(['flightRecord', 'flightRecord']);
  });

  it('sends nothing after it is disposed of', () => {
    const { over, said, telling } = part();
    telling[Symbol.dispose]();
    over.abort(new Error('over'));
    expect(said).toEqual([]);
  });
});
