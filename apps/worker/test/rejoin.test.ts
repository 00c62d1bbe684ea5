// Follows the coordinator's `welcome` through `joinRun` to the start of the generations, without a socket or a trainer.
import { machineId } from '@circlet/common/internal';
import { parseRecipe, presetText } from '@circlet/recipe';
import { afterEach, expect, it, vi } from 'vitest';
import * as building from '../src/build-worker.ts';
import * as controlLink from '../src/control/control-link.ts';
import * as peerSockets from '../src/control/peer-sockets.ts';
import * as membership from '../src/elastic/run-membership.ts';
import { LeftBehindError } from '../src/errors.ts';
import { joinRun } from '../src/join.ts';
import { workerMetrics } from '../src/telemetry/metrics.ts';

afterEach(() => void vi.restoreAllMocks());

const sharesOf = (tooLarge: number) => ({ globalBatch: 96, plannedWorkers: 3, tooLarge });

/** Returns an object whose other methods do nothing. */
const stub = <Known extends object>(known: Known): Known =>
  new Proxy(known, { get: (own, key) => (key in own || key === 'then' ? own[key as keyof Known] : vi.fn()) });

/** Joins once for each welcome, because the coordinator drops the worker until the last. Returns the exit code. */
async function join(
  welcomes: object[],
  parts: {
    compileAhead: () => boolean;
    setShares?: () => void;
    train?: typeof membership.runMembership;
    host?: string;
  },
) {
  const worker = stub({
    ...parts,
    recipe: parseRecipe(presetText('omniglot')),
    metrics: workerMetrics(),
    data: { sampler: { stepsPerEpoch: 1 } },
    engine: { compile: () => stub({}) },
    arithmetic: [],
    compute: { gpuName: '' },
    xla: { rethrow: (error: Error) => Promise.reject(error) },
    trainerAt: () => Promise.resolve(parts),
  });
  const build = vi.spyOn(building, 'buildWorker').mockResolvedValue(worker as never);
  let ended = new AbortController();
  vi.spyOn(controlLink, 'joinCoordinator').mockImplementation(() => {
    ended = new AbortController();
    const welcome = { job: 'job', rank: 0, memberToken: '', runDirectory: '', ...welcomes.shift() };
    return Promise.resolve({ link: stub({ ended: ended.signal }), welcome } as never);
  });
  vi.spyOn(membership, 'runMembership').mockImplementation((dependencies) => {
    if (parts.train !== undefined) return parts.train(dependencies);
    if (welcomes.length > 0) ended.abort(new LeftBehindError('dropped'));
    return Promise.resolve(ended.signal.throwIfAborted());
  });
  const options = {
    slot: 0,
    host: parts.host ?? '127.0.0.1',
    token: null,
    device: {},
    leave: new AbortController().signal,
  };
  const code = await joinRun({ ...options, print: vi.fn(), printWarning: vi.fn() } as never);
  expect(build).toHaveBeenCalledOnce();
  return code;
}

it('gives a worker that joins again the new shares, before it compiles for them', async () => {
  const calls: unknown[] = [];
  const parts = { compileAhead: () => calls.push('compile') < 0, setShares: (to?: object) => void calls.push(to) };
  const welcomes = [0, 48].map((tooLarge) => ({ worldSize: 2, shares: sharesOf(tooLarge) }));
  expect(await join(welcomes, parts)).toBe(0);
  expect(calls).toEqual([sharesOf(0), 'compile', sharesOf(48), 'compile']);
});

it.each([
  [3, 1],
  [2, 0],
])('as one of %i workers, of 3 planned, exits with %i if its graphs do not compile ahead', async (worldSize, code) => {
  const compileAhead = () => expect.fail('the trace fails');
  expect(await join([{ worldSize, shares: sharesOf(0) }], { compileAhead })).toBe(code);
});

it('names its machine, and ends a generation whose sockets have a former address', async () => {
  const sockets = stub({ endpoints: [], untilStale: () => Promise.resolve() });
  vi.spyOn(peerSockets, 'bindPeerSockets').mockResolvedValue(sockets as never);
  const onBroken = vi.fn();
  const train: typeof membership.runMembership = async ({ prepareAvailable, begin }) => {
    await prepareAvailable();
    begin({ generation: 1, members: [] } as never, new AbortController().signal, onBroken);
  };
  expect(await join([{ worldSize: 2 }], { compileAhead: () => false, train })).toBe(0);
  expect(onBroken).toHaveBeenCalledOnce();
  expect(vi.mocked(controlLink.joinCoordinator).mock.calls[0]?.[1]).toMatchObject({ machine: machineId() });
});

it('refuses a --host of another machine before it joins', async () => {
  await expect(join([], { compileAhead: () => false, host: '192.0.2.1' })).rejects.toThrow('NAT');
  expect(controlLink.joinCoordinator).not.toHaveBeenCalled();
});
