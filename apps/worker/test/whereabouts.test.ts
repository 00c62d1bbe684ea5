import { describe, expect, it } from 'vitest';
import { sendHeartbeatStatus } from '../src/control/heartbeat-status.ts';
import { flightRecord } from '../src/telemetry/flight-record.ts';

describe('what a worker tells while it takes part', () => {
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

  it('is the last of its flight when it is asked and when the run is ended', () => {
    const { over, said, telling, ask } = part();
    ask();
    over.abort(new Error('over'));
    telling[Symbol.dispose]();
    expect(said).toEqual(['flightRecord', 'flightRecord']);
  });

  it('is nothing once it has left', () => {
    const { over, said, telling } = part();
    telling[Symbol.dispose]();
    over.abort(new Error('over'));
    expect(said).toEqual([]);
  });
});
