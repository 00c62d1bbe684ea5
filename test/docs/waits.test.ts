import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { IDLE_STEP, phaseDeadlines, SLOW_SECONDS } from '../../apps/coordinator/src/cluster/health/hang/deadline.ts';
import { LAST_CALL_MS } from '../../apps/coordinator/src/cluster/launchers/leader.ts';
import { QUARANTINE_MS } from '../../apps/coordinator/src/cluster/membership/quarantine.ts';
import {
  DEFAULT_TIMEOUTS,
  joinTimeoutMs,
  linkTimeoutMs,
  peerTimeoutMs,
  RECONNECT_WAIT_MS,
  RETURN_MS,
  silenceTimeouts,
  taskTimeoutMs,
  type Timeouts,
} from '../../apps/coordinator/src/cluster/membership/timeouts.ts';
import { SILENCE_MS } from '../../apps/coordinator/src/cluster/run-folder/status-file.ts';
import { LAUNCH_DEFAULTS } from '../../apps/coordinator/src/operations/coordinate.ts';
import { CONNECT_TIMEOUT_FACTOR, MAX_CONNECT_MS } from '../../apps/worker/src/elastic/generation.ts';
import { SHARD_PATIENCE_MS } from '../../packages/cluster/protocol/src/shard-patience.ts';
import { retrySeconds } from '../../packages/data/src/core/retry-read.ts';

/** Returns some words of each row of the table, with the seconds that the code waits. */
function waits(timeouts: Timeouts): [words: string, seconds: number][] {
  const deadlines = phaseDeadlines(1, timeouts.hangTimeoutMs / 1000);
  deadlines.observe([{ phase: 'fast', seconds: 0.1 }]);
  return [
    ['have not met', LAUNCH_DEFAULTS.rendezvousTimeout],
    ['minimum of tasks', LAST_CALL_MS / 1000],
    ['tried to reach', joinTimeoutMs(timeouts) / 1000],
    ['process group', Math.min(MAX_CONNECT_MS, CONNECT_TIMEOUT_FACTOR * peerTimeoutMs(timeouts)) / 1000],
    ['on one machine', timeouts.heartbeatTimeoutMs / 1000],
    ['over a network', linkTimeoutMs(timeouts) / 1000],
    ['shard of the head', Math.max(SHARD_PATIENCE_MS, linkTimeoutMs(timeouts)) / 1000],
    ['has not reconnected', Math.max(RECONNECT_WAIT_MS, timeouts.heartbeatTimeoutMs) / 1000],
    ['silent peer', peerTimeoutMs(timeouts) / 1000],
    ['is cut off', taskTimeoutMs(timeouts, false) / 1000],
    ['head is sharded', taskTimeoutMs(timeouts, true) / 1000],
    ['after a failover', silenceTimeouts(timeouts).silenceMs / 1000],
    ['opens its data', silenceTimeouts(timeouts).buildingSilenceMs / 1000],
    ['still exists', RETURN_MS / 1000],
    ['missing workers', LAUNCH_DEFAULTS.workerWait],
    ['without a coordinator', LAUNCH_DEFAULTS.coordinatorWait],
    ['admits', LAUNCH_DEFAULTS.minDwell],
    ['quarantine', QUARANTINE_MS / 1000],
    ['stalled disk', retrySeconds()],
    ['fast phase', deadlines.seconds('fast')],
    ['host is busy', Math.max(SLOW_SECONDS, deadlines.seconds('fast'))],
    ['CPU idle', deadlines.seconds(IDLE_STEP)],
    ['not known yet', deadlines.seconds('unknown')],
    ['first run', deadlines.seconds('compiling')],
    ['stuck in a step', deadlines.limitSeconds('fast')],
    ['or saves', deadlines.limitSeconds('checkpoint')],
    ['calls a coordinator', SILENCE_MS / 1000],
  ];
}

it.each([3, 4])('column %i of the table of waits has the numbers of the code', (column) => {
  const page = readFileSync(join(import.meta.dirname, '../../docs/reference/cluster-rules.md'), 'utf8');
  const section = page.split('\n## ').find((text) => text.startsWith('Timeouts')) ?? '';
  const [head = [], , ...rows] = (section.match(/^\|.*/gm) ?? []).map((line) => line.split(/ *\| */));
  const [heartbeatTimeoutMs = 0, hangTimeoutMs = 0] = (head[column]?.match(/\d+/g) ?? []).map(
    (text) => 1000 * Number(text),
  );
  const timeouts = { heartbeatTimeoutMs, hangTimeoutMs };
  if (column === 3) expect(timeouts).toEqual(DEFAULT_TIMEOUTS);
  expect(rows.map((cells) => [cells[1], cells[column]])).toEqual(
    waits(timeouts).map(([words, seconds]) => [
      expect.stringContaining(words) as string,
      `${seconds.toLocaleString('en')} s`,
    ]),
  );
});
