// The null GPU's tests run NCCL's stand-in. Here two nodes of two ranks have real ZeroMQ, and a program that fails on demand.
// It is a long test because it mocks a module, which needs a process of its own.
import { randomUUID } from 'node:crypto';
import { bindLanes, connectGroup, type Group } from '@circlet/collective';
import type { Collectives } from '@circlet/tensorflow';
import { beforeEach, expect, it, vi } from 'vitest';
import { groupCollectives } from '../../../packages/training/src/step/group-collectives.ts';
import type * as deviceGroup from '../src/elastic/device-group.ts';
import { flightRecord } from '../src/telemetry/flight-record.ts';

vi.mock('@circlet/tensorflow', async (original) => ({
  ...(await original<object>()),
  locateTensorflow: () => ({ directory: '' }),
  Nccl: class {
    prepare = () => Promise.resolve();
    takeError = () => null;
    newId = () => Promise.resolve(new Uint8Array(128));
    join = () => Promise.resolve({ failure: () => null, [Symbol.asyncDispose]: () => Promise.resolve() });
  },
}));

/** Each rank has its own copy of the module, as in a process of its own. */
let workers: (typeof deviceGroup)[];
beforeEach(async () => {
  const copies = [0, 1, 2, 3].map(() => `../src/elastic/device-group.ts?${randomUUID()}`);
  workers = [];
  for (const copy of copies) workers.push((await import(/* @vite-ignore */ copy)) as typeof deviceGroup);
});

const BUCKET = { name: 'bucket', lane: 'bulk', acrossHosts: true } as never;
const { signal } = new AbortController();

async function onTwoNodes<T>(work: (group: Group) => Promise<T>): Promise<T[]> {
  const lanes = await Promise.all([1, 1, 2, 2].map((node) => bindLanes({ host: `127.0.0.${node}` })));
  const options = { job: 'job', generation: 1, endpoints: lanes.map(({ endpoints }) => endpoints) };
  await using stack = new AsyncDisposableStack();
  const groups = await Promise.all(lanes.map((own, rank) => connectGroup(own, { ...options, rank })));
  return await Promise.all(groups.map((group) => work(stack.use(group))));
}

/** Returns whether the rank has a device group, its messages, and the waits that it reports during a step. */
async function form(group: Group, failure: string | null) {
  async function run({ values }: { values: Float32Array }, { collectives }: { collectives?: Collectives }) {
    if (failure !== null) throw new Error(failure);
    await collectives?.allReduce(BUCKET, [values], signal);
    const sums = values.map((_, index) => [0, 1, 2, 3].reduce((sum, at) => sum + ((index * (at + 1) + at) % 13), 0));
    return { bucket: { read: () => Promise.resolve(sums), [Symbol.dispose]() {} } };
  }
  const engine = { compile: () => ({ run, [Symbol.dispose]() {} }) } as never;
  const [flight, messages] = [flightRecord(() => 0), [] as string[]];
  const log = (_level: string, text: string) => void messages.push(text);
  const devices = await workers[group.rank]!.formDeviceGroup({
    engine,
    group,
    flight,
    isAble: true,
    attempt: '',
    signal,
    log,
  });
  flight.phase(0, 'gradients');
  return { hasDevices: devices !== null, messages, waits: flight.whereabouts().waiting.map(({ name }) => name) };
}

const onLinux = it.runIf(process.platform === 'linux');

onLinux.each([[[3]], [[2, 3]]])('all ranks use the host if the test of NCCL throws on the ranks %j', async (bad) => {
  const ranks = await onTwoNodes((group) => form(group, bad.includes(group.rank) ? 'XLA has failed' : null));
  expect(ranks).toMatchObject(new Array(4).fill({ hasDevices: false, waits: [] }));
  expect(ranks[0]?.messages.join()).toContain(`worker ${bad[0]} failed its test (XLA has failed)`);
});

onLinux('blames the rank that has failed instead of one that has waited for it, and does not test again', async () => {
  for (const failures of [
    [null, null, 'no answer in 60 s', 'error 2'],
    [null, null, null, null],
  ]) {
    const [first] = await onTwoNodes((group) => form(group, failures[group.rank] ?? null));
    expect(first?.messages.join()).toContain('worker 3 failed its test (error 2)');
  }
});

onLinux('a rank that uses NCCL reports that its step may wait there', async () => {
  const ranks = await onTwoNodes((group) => form(group, null));
  expect(ranks).toMatchObject(new Array(4).fill({ hasDevices: true, waits: ['NCCL'] }));
});

onLinux(
  'a failure of NCCL ends the group before a share is sent, since the rest of its node cannot follow',
  async () => {
    const [failed] = await onTwoNodes(async (group) => {
      if (group.rank !== 0) return;
      const collectives = groupCollectives(group, 'fp32', { failure: () => 'NCCL has returned the error 6' });
      return await collectives.allReduce(BUCKET, [new Float32Array(8)], signal).catch(String);
    });
    expect(failed).toContain('NCCL has returned the error 6');
  },
);
