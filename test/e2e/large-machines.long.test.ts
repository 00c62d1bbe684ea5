import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { auditOf } from './support/audit.ts';
import { type Place, temporaryPlace } from './support/place.ts';
import { kill, type RunningProgram, worker } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { coordinatorFlagOf, expectSameBits, serve, stop, succeeded, trainsWith } from './support/runs.ts';

// Deterministic mode has an all-reduce of its own, which uses none of these threads. So both runs are ordinary ones, whose
// bits repeat because they have the same algorithm, and the same ranks on the same nodes.

/** The address of each rank. Workers with the same one count as one node. */
const HOSTS = ['127.0.0.1', '127.0.0.1', '127.0.0.2', '127.0.0.2'];

const SETTINGS = {
  // The last layer then has 2 MiB, which is large enough for the threads.
  'model.embeddingDimension': 8192,
  'collective.algorithm': 'two-level',
  'collective.chunkKilobytes': 512,
  'collective.streams': 2,
};

/** Starts a coordinator with encryption. The workers that `join` adds see this many cores. */
function startRun(place: Place, folder: string, numCores: number, flags: readonly string[] = []) {
  const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS });
  const token = `--token-file=${folder}.token`;
  const sets = Object.entries(SETTINGS).map(([key, value]) => `--set=${key}=${value}`);
  const limits = ['--workers=4', '--min-workers=4', '--security=encrypted', token];
  const coordinator = serve(place, [`--recipe=${recipe}`, `--run-dir=${folder}`, ...limits, ...sets, ...flags]);
  const workers: RunningProgram[] = [];
  const workFile = join(place.path, `${folder}.work`);
  writeFileSync(workFile, '');
  const env = {
    NODE_OPTIONS: `--import=${new URL('support/pretend-cores.mjs', import.meta.url).href}`,
    PRETENDED_CORES: String(numCores),
    WORK_FILE: workFile,
  };
  return {
    coordinator,
    workers,
    /** Workers get their ranks in the order in which they join. */
    async join(host: string, more: readonly string[] = []) {
      const args = ['join', await coordinatorFlagOf(coordinator), token, `--host=${host}`, '--threads=1', ...more];
      workers.push(worker(args, { cwd: place.path, env }));
      await coordinator.logged({ event: 'worker joined' });
    },
    workOfThreads: () => readFileSync(workFile, 'utf8').split('\n').filter(Boolean).sort(),
    [Symbol.asyncDispose]: async () =>
      void (await Promise.all([coordinator, ...workers].map(async (program) => program[Symbol.asyncDispose]()))),
  };
}

it.runIf(process.platform === 'linux')(
  'two nodes with many cores lose a worker, and end with the bits of two nodes with few cores',
  async () => {
    using place = temporaryPlace();
    await using large = startRun(place, 'large', 8);
    for (const host of HOSTS) await large.join(host);
    await large.coordinator.logged({ event: 'step' });
    for (const { pid } of large.workers.at(-1)!.processes()) kill(pid);
    await large.coordinator.logged({ event: 'worker lost' });
    // Only a worker with a GPU starts several decoders by itself.
    await large.join(HOSTS.at(-1)!, ['--decoders=2']);
    await trainsWith(large.coordinator, 4);
    const numSteps = await stop(large.coordinator);
    expect((await auditOf(place, 'large')).kinds).toEqual(['unfinished']);

    await using small = startRun(place, 'small', 2, [`--steps=${numSteps}`]);
    for (const host of HOSTS) await small.join(host);
    await succeeded(small.coordinator);

    const kinds = ['merge thread: addInto', 'merge thread: decodeInto', 'several threads in shared memory'];
    expect(large.workOfThreads()).toEqual(kinds.flatMap((kind) => large.workers.map(() => kind)));
    expect(large.coordinator.output).toMatch(/4 ranks on 2 hosts: .* 2 streams/);
    expect(small.workOfThreads()).toEqual([]);
    expect(small.coordinator.output).toMatch(/4 ranks on 2 hosts: .* 1 stream/);
    expectSameBits(place, 'large', 'small');
  },
);
