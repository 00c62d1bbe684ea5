// Follows each way of starting workers to the GPU that each worker process takes. A worker then asks nvidia-smi for that
// GPU's free memory, so the stand-in records the worker's environment, and holds it back before TensorFlow starts.
import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { locateRuntime } from '@circlet/tensorflow';
import { firstInTest } from '@circlet/testing/cases';
import { type FakeNvidiaSmi, fakeNvidiaSmi, listing } from '@circlet/testing/fake-nvidia-smi';
import { freePort } from '@circlet/testing/free-port';
import { expect, it } from 'vitest';
import { until } from './support/deadline.ts';
import { temporaryPlace } from './support/place.ts';
import { circlet } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { launch, workersOf } from './support/runs.ts';

const LOST = 'echo "Unable to determine the device handle for GPU1: 0000:11:00.0: Unknown Error"; exit 255';

/** The named TensorFlow keeps a run from downloading the build for GPUs. */
const environmentOf = (smi: FakeNvidiaSmi) => ({
  PATH: `${smi.path}:${process.env['PATH']}`,
  CIRCLET_TENSORFLOW_DIR: locateRuntime(undefined, { forCpu: true }).directory,
});

interface Case {
  readonly command: string;
  /** Each node's CUDA_VISIBLE_DEVICES. */
  readonly visible: readonly (string | undefined)[];
  /** What is special about GPU 1. Its two MIG slices count as 4 and 5. */
  readonly second?: 'dead' | 'sliced';
  /** Each worker's slot, if it has one, and the index of its GPU. */
  readonly expected: readonly string[];
}

// WSL's own nvidia-smi comes before the PATH.
it.runIf(process.platform === 'linux' && !existsSync('/usr/lib/wsl/lib/nvidia-smi')).each(
  firstInTest<Case>(3, [
    { command: 'launch', visible: [undefined], second: 'sliced', expected: ['0:0', '1:4', '2:5', '3:2', '4:3'] },
    { command: 'launch --nodes=2', visible: ['2', '3,1,0'], second: 'dead', expected: ['0:2', '1:3', '2:0'] },
    { command: 'join', visible: ['3,1,2'], second: 'dead', expected: [':2', ':3'] },
    { command: 'launch --workers=3', visible: ['2,1'], expected: ['0:2', '1:1', '2:2'] },
    { command: 'launch --workers=2', visible: [undefined], second: 'dead', expected: ['0:0', '1:2'] },
  ]),
)('$command on the GPUs $visible gives $expected', async ({ command, visible, second, expected }) => {
  using place = temporaryPlace();
  // Workers claim their GPUs by UUID, for the whole host.
  const uuids = [0, 1, 2, 3].map(() => `GPU-${randomUUID()}`);
  const rows = listing(uuids).split('\n');
  if (second) rows[1] = second === 'dead' ? LOST : rows[1]!.replace('Disabled', 'Enabled');
  uuids.push(`MIG-${randomUUID()}`, `MIG-${randomUUID()}`);
  const slices = [0, 1].map((index) => `  MIG 3g.40gb     Device  ${index}: (UUID: ${uuids[4 + index]})`);
  const names = [0, 1, 2, 3].map((index) => `GPU ${index}: NVIDIA H100 (UUID: ${uuids[index]})`);
  const log = join(place.path, 'taken');
  writeFileSync(log, '');
  using smi = fakeNvidiaSmi(`case "$*" in
    *memory.free*) echo "$CUDA_DEVICE_ORDER $CUDA_VISIBLE_DEVICES $1 $(tr '\\0' ' ' </proc/$PPID/cmdline)" >>'${log}'; exec sleep 600;;
    ${rows.map((row, index) => `*--id=${index}) ${row};;`).join('\n')}
    *--id=*) echo No devices were found; exit 6;;
    -L) echo '${names.toSpliced(2, 0, ...slices).join('\n')}';;
    *) ${second === 'dead' ? LOST : rows.join(';')};;
  esac`);
  const env = environmentOf(smi);
  const address = `127.0.0.1:${await freePort()}`;
  const flags =
    command === 'join'
      ? [`--coordinator=tcp://${address}`]
      : [`--recipe=${place.recipe({ steps: 1 })}`, '--batch-size=10'];
  const nodes = visible.map((CUDA_VISIBLE_DEVICES, rank) => {
    const ofTask = visible.length > 1 ? [`--node-rank=${rank}`, `--rendezvous=${address}`, '--run-dir=run'] : [];
    return circlet([...command.split(' '), ...flags, ...ofTask], {
      cwd: place.path,
      env: { ...env, CUDA_VISIBLE_DEVICES },
    });
  });
  await using _first = nodes[0];
  await using _second = nodes[1];

  const { lines, output } = await until(
    'each worker to take a GPU',
    () => ({
      lines: readFileSync(log, 'utf8').match(/.+\n/g) ?? [],
      output: nodes.map((node) => node.output).join(''),
    }),
    (seen) =>
      seen.lines.length >= expected.length || nodes.some(({ child }) => (child.exitCode ?? child.signalCode) !== null),
  );
  const taken = lines.map((line) => {
    const index = uuids.findIndex((uuid) => line.includes(`--id=${uuid}`));
    // CUDA may number the GPUs differently beside a dead or sliced one, so only a UUID is safe then.
    expect(line.split(' ', 2)).toEqual(['PCI_BUS_ID', second ? uuids[index] : String(index)]);
    return `${/--slot (\d+)/.exec(line)?.[1] ?? ''}:${index}`;
  });
  expect(taken.sort(), output).toEqual(expected);
});

it.runIf(process.platform === 'linux')('the tasks of a job leave their GPUs alone with --device=cpu', async () => {
  using place = temporaryPlace();
  using smi = fakeNvidiaSmi(listing([`GPU-${randomUUID()}`, `GPU-${randomUUID()}`]));
  const env = { ...environmentOf(smi), CUDA_VISIBLE_DEVICES: '0,1' };
  const job = ['--nodes=2', `--rendezvous=127.0.0.1:${await freePort()}`, '--run-dir=run'];
  const flags = [`--recipe=${place.recipe({ steps: ENDLESS })}`, '--device=cpu', ...job];
  await using leader = launch(place, [...flags, '--node-rank=0'], env);
  await using follower = launch(place, [...flags, '--node-rank=1'], env);
  const workers = await until(
    'two workers',
    () => [leader, follower].flatMap(workersOf),
    ({ length }) => length >= 2,
  );
  for (const { pid } of workers)
    expect(readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0')).toContain('CUDA_VISIBLE_DEVICES=');
});
