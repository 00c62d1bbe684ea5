import { expect, it } from 'vitest';
import { hostProcessTree } from '../src/cluster/processes/process-tree.ts';
import { startWorkers } from '../src/cluster/processes/worker-processes.ts';

/** This runs before the worker's program. It prints what the process has been given, and ends it. */
const REPORT = `const { options } = await new Promise((resolve) => process.once('message', resolve));
const { CUDA_VISIBLE_DEVICES: gpu, CUDA_DEVICE_ORDER: order } = process.env;
await new Promise((resolve) => process.stdout.write(JSON.stringify({ ...options, gpu, order }) + '\\n', resolve));
process.exit();`;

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
  const environment = {
    ...process.env,
    CUDA_VISIBLE_DEVICES: '7,6,5',
    CUDA_DEVICE_ORDER: 'FASTEST_FIRST',
    NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(REPORT)}`,
  };
  const workers = startWorkers(
    {
      numWorkers: expected.length,
      firstSlot,
      gpus,
      environment,
      threads: 3,
      coordinatorAddress: 'nowhere',
      verbose: false,
      joinToken: () => null,
      patienceMs: 1_000,
      tree: hostProcessTree(),
    },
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
