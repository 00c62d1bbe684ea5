import { describe, expect, it } from 'vitest';
import { parseTimeouts, timeoutSeconds } from '../src/operations/timeout-flags.ts';
import type { Hang } from '../src/cluster/health/hang/find-hang.ts';
import { hangWatch } from '../src/cluster/health/hang/hang-watch.ts';
import { peerTimeoutMs, silenceTimeouts } from '../src/cluster/membership/timeouts.ts';

describe('parseTimeouts', () => {
  const environment = { CIRCLET_HEARTBEAT_TIMEOUT: '20', CIRCLET_HANG_TIMEOUT: '40' };

  it('prefers a flag to the stored value, that to the environment, and that to the default', () => {
    const stored = { heartbeatTimeoutMs: 7_000, hangTimeoutMs: 9_000 };
    expect(parseTimeouts({}, { CIRCLET_HANG_TIMEOUT: '' })).toEqual({
      heartbeatTimeoutMs: 2_000,
      hangTimeoutMs: 5_000,
    });
    expect(parseTimeouts({}, environment)).toEqual({ heartbeatTimeoutMs: 20_000, hangTimeoutMs: 40_000 });
    expect(parseTimeouts({ hangTimeout: 2.5 }, environment, stored)).toEqual({ ...stored, hangTimeoutMs: 2_500 });
  });

  it.each(['0', '-3', '0.5', '30s', ' ', 'Infinity', '86401'])('refuses %j and names its source', (text) => {
    expect(() => timeoutSeconds('--heartbeat-timeout', text)).toThrow('--heartbeat-timeout');
    expect(() => parseTimeouts({}, { CIRCLET_HANG_TIMEOUT: text })).toThrow('CIRCLET_HANG_TIMEOUT');
  });
});

it.each([1_000, 2_000, 60_000, 86_400_000])('no derived timeout expires before a timeout of %i ms', (ms) => {
  expect(peerTimeoutMs({ heartbeatTimeoutMs: ms })).toBeGreaterThan(ms);
  for (const timeouts of [
    { heartbeatTimeoutMs: ms, hangTimeoutMs: 1_000 },
    { heartbeatTimeoutMs: 1_000, hangTimeoutMs: ms },
  ]) {
    const { silenceMs, buildingSilenceMs } = silenceTimeouts(timeouts);
    expect(Math.min(silenceMs, buildingSilenceMs)).toBeGreaterThan(ms);
  }
});

it.each([
  ['busy', 2],
  ['busy', 200],
  ['silent', 4],
  ['silent', 200],
])('a %s rank is reported exactly at a hang timeout of %i s', (kind, timeoutSeconds) => {
  const hangs: Hang[] = [];
  const ignore = (): void => undefined;
  const listeners = {
    began: (hang: Hang) => void hangs.push(hang),
    becamePermanent: ignore,
    lasts: ignore,
    resumed: ignore,
  };
  const watch = hangWatch(1, listeners, timeoutSeconds);
  watch.applied({ seconds: [{ phase: 'data', seconds: 0.01 }] } as unknown as Parameters<typeof watch.applied>[0]);
  for (let second = 0; second < 300; second++) {
    const status = { generation: 1, step: 2, phase: 'data', idleSeconds: second, waiting: [] };
    if (kind === 'busy' || second === 0) watch.receive('w0', status, 1000 * second);
    watch.tick([{ id: 'w0', rank: 0 }], 1000 * second);
  }
  expect(hangs).toMatchObject([{ cause: { kind }, seconds: timeoutSeconds }]);
});
