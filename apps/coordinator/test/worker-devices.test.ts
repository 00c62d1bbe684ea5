import { expect, it } from 'vitest';
import { type ConnectedTasks, taskGroup } from '../src/cluster/launchers/task-group.ts';
import { hostProcessTree } from '../src/cluster/processes/process-tree.ts';
import { startWorkers } from '../src/cluster/processes/worker-processes.ts';
import { offerOf } from './support/offer.ts';

/** This runs before the worker's program. It prints what the process has been given, and ends it. */
const REPORT = `const { options } = await new Promise((resolve) => process.once('message', resolve));
const { CUDA_VISIBLE_DEVICES: gpu, CUDA_DEVICE_ORDER: order, GLIBC_TUNABLES: tunables } = process.env;
await new Promise((resolve) => process.stdout.write(JSON.stringify({ ...options, gpu, order, tunables }) + '\\n', resolve));
process.exit();`;

const environment = {
  ...process.env,
  CUDA_VISIBLE_DEVICES: '7,6,5',
  CUDA_DEVICE_ORDER: 'FASTEST_FIRST',
  GLIBC_TUNABLES: undefined,
  NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(REPORT)}`,
};
const COMMON = {
  environment,
  threads: 3,
  coordinatorAddress: 'nowhere',
  verbose: false,
  joinToken: () => null,
  patienceMs: 1_000,
  tree: hostProcessTree(),
};

it.each([
  [
    'a later node gives its workers its own GPUs, in order',
    4,
    ['GPU-c', 'GPU-a', 'GPU-b'],
    ['GPU-c', 'GPU-a', 'GPU-b'],
  ],
  ['workers on the CPU see no GPU', 0, [], ['', '']],
])('%s, also after a restart', async (_what, firstSlot, gpus, expected) => {
  const seen: Record<number, unknown[]> = {};
  const workers = startWorkers(
    { ...COMMON, numWorkers: expected.length, firstSlot, gpus },
    { exited: () => undefined, line: (slot, text) => (seen[slot] ??= []).push(JSON.parse(text)) },
  );
  await workers.ended();
  workers.restart(firstSlot + 1);
  await workers.ended();
  expect(Object.values(seen)).toMatchObject(
    expected.map((gpu, index) =>
      Array<object>(index === 1 ? 2 : 1).fill({
        slot: firstSlot + index,
        gpu,
        order: 'PCI_BUS_ID',
        device: gpu === '' ? 'cpu' : 'gpu',
        threads: 3,
      }),
    ),
  );
});

it.each([
  [undefined, 'glibc.malloc.hugetlb=1'],
  ['glibc.malloc.hugetlb=0', 'glibc.malloc.hugetlb=0'],
])("with the user's GLIBC_TUNABLES=%s, a worker has %s", async (own, tunables) => {
  const seen: unknown[] = [];
  const withOwn = { ...environment, ...(own !== undefined && { GLIBC_TUNABLES: own }) };
  await startWorkers(
    { ...COMMON, numWorkers: 1, gpus: [], environment: withOwn },
    { exited: () => undefined, line: (_slot, text) => seen.push(JSON.parse(text)) },
  ).ended();
  expect(seen).toMatchObject([{ tunables }]);
});

it("tells each node its slots and GPUs, and a node's replacement the same slots on its own GPUs", async () => {
  const sent: { to: number; kind: string }[] = [];
  const node = (rank: number, ids: string[]) => ({
    offer: offerOf({
      rank,
      size: 3,
      host: `node-${rank}`,
      gpus: ids.map((id) => ({ id, uuid: `GPU-${rank}-${id}` })) as never,
    }),
    channel: { setTimeout: () => undefined, send: (message: { kind: string }) => sent.push({ to: rank, ...message }) },
  });
  const nodes = [node(0, ['3']), node(1, ['0', '1', '2']), node(2, ['4', '6'])];
  const tasks = {
    leaderOffer: nodes[0]!.offer,
    offers: nodes.map(({ offer }) => offer),
    present: new Map([1, 2].map((rank) => [rank, nodes[rank]])),
    leaderAddress: () => 'node-0',
    addressOf: (rank: number) => `node-${rank}`,
  } as unknown as ConnectedTasks;
  const group = taskGroup(tasks, { totalWorkers: undefined, offerAgain: undefined });
  const own: unknown[] = [];
  const workers = group.startWorkers(
    { ...COMMON, numWorkers: group.numWorkers, gpus: [] },
    { exited: () => undefined, line: (_slot, text) => own.push(JSON.parse(text)) },
    { threads: null, token: null, hasTrained: () => true, taskTimeoutMs: () => 30_000, release: () => true },
  );
  for (const slot of [3, 4]) workers.restart(slot);
  tasks.listeners?.arrived(node(2, ['1', '0']) as never);
  tasks.listeners?.arrived(node(2, ['6']) as never);
  await workers.ended();

  expect(own).toMatchObject([{ slot: 0, gpu: '3', threads: 16 }]);
  expect(sent.filter(({ kind }) => kind !== 'timeout')).toMatchObject([
    { to: 1, workers: { firstSlot: 1, numWorkers: 3, gpus: ['0', '1', '2'] } },
    { to: 2, workers: { firstSlot: 4, numWorkers: 2, gpus: ['4', '6'] } },
    { to: 1, kind: 'restart', slot: 3 },
    { to: 2, kind: 'restart', slot: 4 },
    { to: 2, workers: { firstSlot: 4, gpus: ['1', '0'] } },
    // A worker without a GPU fails, and does not share another's.
    { to: 2, workers: { firstSlot: 4, gpus: ['6', '-1'] } },
  ]);
});
