// The simulation runs `participate` through whole jobs. This test covers what a worker does on its way out.
import { expect, it, vi } from 'vitest';
import * as checkpoints from '../src/checkpoint/checkpoints.ts';
import * as heartbeats from '../src/control/heartbeat-status.ts';
import { participate } from '../src/elastic/participate.ts';
import * as membership from '../src/elastic/run-membership.ts';
import * as flightRecords from '../src/telemetry/start-flight-record.ts';

it('gives up the rows that its checkpoint lacks, and exits only once that checkpoint has ended', async () => {
  const calls: string[] = [];
  const saves = {
    gathering: { abandon: () => calls.push('abandoned') },
    delivered: () => new Promise((resolve) => setImmediate(() => resolve(calls.push('delivered')))),
  };
  const [markProgress, disposable] = [vi.fn(), { [Symbol.dispose]: vi.fn() }];
  using checkpointSaves = vi.spyOn(checkpoints, 'checkpointSaves').mockReturnValue(saves as never);
  using _flight = vi.spyOn(flightRecords, 'startFlightRecord').mockReturnValue({ markProgress } as never);
  using _heartbeats = vi.spyOn(heartbeats, 'sendHeartbeatStatus').mockReturnValue(disposable);
  using _membership = vi.spyOn(membership, 'runMembership').mockRejectedValue(new Error('the link has ended'));
  const worker = {
    engine: { compile: () => disposable },
    data: { sampler: {} },
    trainerAt: () => ({ compileAhead: () => false }),
  };
  const link = {
    setPhase: vi.fn(),
    sendHeartbeat: vi.fn(),
    onFileAnswer: vi.fn(),
    onReconnected: vi.fn(),
    ended: new AbortController().signal,
  };
  const [welcome, timeline, options] = [{ runDirectory: 'run', worldSize: 1 }, {}, { rejections: {} }];
  const running = participate(worker as never, link as never, welcome as never, timeline as never, options as never);
  await expect(running).rejects.toThrow('the link has ended');
  expect(calls).toEqual(['abandoned', 'delivered']);
  // A wait for the former rank 0 is no hang of this worker.
  checkpointSaves.mock.lastCall![0].onProgress();
  expect(markProgress).toHaveBeenCalled();
});
