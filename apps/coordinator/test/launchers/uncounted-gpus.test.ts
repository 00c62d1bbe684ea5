// The tasks and their connections are real. Only the workers' processes are replaced, by a record of each slot's GPU.
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Offer } from '../../src/cluster/job/offer.ts';
import { follow } from '../../src/cluster/launchers/follower.ts';
import { acceptFollowers } from '../../src/cluster/launchers/leader.ts';
import { fixedSecret } from '../../src/cluster/launchers/secret.ts';
import { watchForStop } from '../../src/cluster/launchers/task-stop.ts';
import { placeCounted } from '../../src/cluster/launchers/uncounted-gpus.ts';
import { eventReporter } from '../../src/cluster/output/json-reporter.ts';
import * as workerProcesses from '../../src/cluster/processes/worker-processes.ts';
import { offerOf } from '../support/offer.ts';

function recordWorkers(): Map<number, string | undefined> {
  const gpuOfSlot = new Map<number, string | undefined>();
  const spy = vi.spyOn(workerProcesses, 'startWorkers').mockImplementation(({ firstSlot = 0, numWorkers, gpus }) => {
    const restart = (slot: number) => gpuOfSlot.set(slot, gpus[(slot - firstSlot) % gpus.length]);
    for (let index = 0; index < numWorkers; index++) restart(firstSlot + index);
    return { started: [], restart, ended: () => Promise.resolve(), kill: vi.fn(), placeOf: vi.fn() };
  });
  onTestFinished(() => spy.mockRestore());
  return gpuOfSlot;
}

const [SECRET, HOST, PATIENCE_MS] = ['the secret of this job', '127.0.0.1', 60_000];
const GPUS: Record<string, string[]> = { a: ['a0', 'a1'], b: ['b0', 'b1', 'b2'] };

// Each letter is a task's host. The driver of b is dead at first.
it.each([
  { hosts: 'ab', planned: 2, uncounted: 1 },
  { hosts: 'ba', planned: 2, uncounted: 1 },
  { hosts: 'abb', planned: 2, uncounted: 2 },
  { hosts: 'ab', workers: 5, planned: 5, uncounted: 0 },
  { hosts: 'ba', workers: 5, planned: 5, uncounted: 0 },
  { hosts: 'ab', isNamed: true, planned: 5, uncounted: 0 },
  { hosts: 'abb', isNamed: true, planned: 2, uncounted: 2 },
])(
  'gives each GPU one worker once its driver is repaired: %j',
  async ({ hosts, workers, isNamed, planned, uncounted }) => {
    let isRepaired = false;
    const size = hosts.length;
    const offerAt = (rank: number): Offer => {
      const host = hosts[rank]!;
      const offer = offerOf({ rank, size, host, gpus: GPUS[host]!.map((id) => ({ id, uuid: id })) });
      if (host === 'a' || isRepaired) return offer;
      const gpus = isNamed ? offer.gpus.map(({ id }) => ({ id, uuid: '' })) : [];
      return { ...offer, gpus, hasDeadDriver: true, problem: 'Driver/library version mismatch' };
    };
    const server = createServer().listen(0, HOST);
    await once(server, 'listening');
    const ports = [(server.address() as AddressInfo).port];
    await once(server.close(), 'close');
    const stop = watchForStop({ signal: new AbortController().signal, handlesSignals: false, emit: vi.fn() });
    const followers = await acceptFollowers(
      { launcher: 'test', rank: 0, size, host: HOST, ports, job: 'a' },
      offerAt(0),
      SECRET,
      stop,
    );
    onTestFinished(() => followers.close({ kind: 'end', code: 0, error: null, report: null }));
    for (let rank = 1; rank < size; rank++) {
      void follow(
        { rank: 0, host: HOST },
        {
          ports,
          offer: offerAt(rank),
          offerAgain: () => Promise.resolve(offerAt(rank)),
          secret: fixedSecret(SECRET),
          timeoutMs: PATIENCE_MS,
          stop: stop.signal,
          reporter: eventReporter(vi.fn(), Date.now),
          onReport: vi.fn(),
        },
      );
    }
    await followers.gather(PATIENCE_MS);
    const group = followers.group(workers, () => Promise.resolve(offerAt(0)));
    expect([group.numWorkers, group.uncounted.length]).toEqual([planned, uncounted]);

    const gpuOfSlot = recordWorkers();
    const run = {
      threads: null,
      token: null,
      hasTrained: () => true,
      taskTimeoutMs: () => PATIENCE_MS,
      release: () => true,
    };
    const processes = group.startWorkers(
      { numWorkers: planned } as workerProcesses.WorkerProcessesOptions,
      { exited: vi.fn(), line: vi.fn() },
      run,
    );
    await vi.waitFor(() => expect(gpuOfSlot.size).toBe(planned + uncounted), PATIENCE_MS);

    isRepaired = true;
    const failed = [...gpuOfSlot.keys()].filter((slot) => processes.placeOf(slot).host === 'b');
    for (const slot of failed) gpuOfSlot.delete(slot);
    for (const slot of failed) processes.restart(slot);
    await vi.waitFor(() => expect([...gpuOfSlot.values()].sort()).toEqual(Object.values(GPUS).flat()), PATIENCE_MS);
    for (const [slot, gpu] of gpuOfSlot) expect(processes.placeOf(slot).host).toBe(gpu?.[0]);
  },
);

it('shares the GPUs of a repaired host only if it was dealt more workers than any host has GPUs', () => {
  const offer = offerOf({ rank: 1, gpus: ['0', '1', '2'].map((id) => ({ id, uuid: `GPU-${id}` })) });
  const former = { rank: 1, firstSlot: 4, numWorkers: 1, gpus: ['0'], threads: 1 };
  const gpusOf = (numDealt: number) => placeCounted(former, offer, [], numDealt, /* mostGpus */ 4).gpus.join();
  expect([0, 2, 4, 12].map(gpusOf)).toEqual(['0,1,2', '0,1', '0,1,2,-1', '0,1,2']);
});
