import { expect, it } from 'vitest';
import { circlet, ONE_STEP, trainingFolder } from './support/circlet.ts';

const FLAGS = [
  ...['launch', '--recipe=tiny.yaml', ...ONE_STEP, '--steps=12', '--epochs=9', '--log-format=json', '--max-failures=1'],
  ...['--set=xla=false', '--batch-size=250', '--image-size=128', '--set=model.width=0.5', '--set=model.recompute=[]'],
];
const AT_ONCE = ['--set=model.batchNorm=synchronised', '--set=batch.keepActivations=true'];

it.each([
  { by: 'the estimate', machine: { memoryGiB: [4], usedMiB: 1160 }, flags: [], reason: 'would need about' },
  {
    by: 'an allocation',
    machine: { memoryGiB: [80], hiddenMiB: 80 * 1024 - 2200 },
    flags: AT_ONCE,
    reason: 'ran out of memory',
  },
])(
  'goes on in smaller micro-batches when $by shows that a larger share does not fit',
  async ({ machine, flags, reason }) => {
    const cwd = trainingFolder(8);
    let isKilled = false;
    const onStdout = (soFar: string): void => {
      if (isKilled || !soFar.includes('"event":"step"')) return;
      isKilled = process.kill(Number(/"pid":(\d+)/.exec(soFar)?.[1]), 'SIGKILL');
    };
    const { exitCode, stdout } = await circlet('coordinator', [...FLAGS, ...flags], {
      ...machine,
      gpus: 3,
      cwd,
      onStdout,
    });
    expect(exitCode, stdout).toBe(0);
    const log = stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as { event: string });
    expect(
      log.filter(({ event }) => /^(memory plan chosen|worker lost|micro-batches reduced)$/.test(event)),
    ).toMatchObject([
      { event: 'worker lost' },
      { workers: 2, microBatchSize: 63, reason: expect.stringContaining(reason) as string },
    ]);
    expect(stdout).not.toContain('weights were lost');
    expect(await circlet('coordinator', ['audit', 'run'], { cwd })).toMatchObject({ exitCode: 0 });
  },
);

it('saves and says why when a sharded head does not fit into the worker that stays', async () => {
  const cwd = trainingFolder(8);
  let isAsked = false;
  const onStdout = (soFar: string): void => {
    if (!isAsked && soFar.includes('"event":"step"'))
      isAsked = process.kill(Number(/"pid":(\d+)/.exec(soFar)?.[1]), 'SIGTERM');
  };
  // The weights, their momentum and their gradient take 128 MiB each, and a GPU has 370 MiB.
  const head = ['--set=losses=[{ kind: subcenter-arcface, centers: 512 }]', '--embedding-dim=1024'];
  const flags = ['launch', '--recipe=tiny.yaml', ...ONE_STEP, '--steps=999', '--epochs=99', '--log-format=json'];
  const machine = { gpus: 2, hiddenMiB: 80 * 1024 - 370, cwd, onStdout };
  const { exitCode, stdout } = await circlet(
    'coordinator',
    [...flags, ...head, '--set=xla=false', '--worker-wait=20'],
    machine,
  );
  expect(exitCode, stdout).toBe(1);
  expect(stdout).toMatch(/"isStepSaved":true.*"head resharded"/);
  expect(stdout).toMatch(/needs more workers than 1.*only 1 worker of at least 2.*The last checkpoint/);
  const lastOf = (event: string): number =>
    Number([...stdout.matchAll(new RegExp(`"step":(\\d+),.*"event":"${event}"`, 'g'))].at(-1)?.[1]);
  expect(lastOf('checkpoint saved')).toBe(lastOf('generation committed'));
});
