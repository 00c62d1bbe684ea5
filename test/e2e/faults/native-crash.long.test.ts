import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { naming } from '@circlet/testing/matchers';
import { afterAll, describe, expect, it } from 'vitest';
import { temporaryPlace } from '../support/place.ts';
import { circlet, kill, type LiveProcess, type RunningProgram, worker } from '../support/program.ts';
import { ENDLESS } from '../support/recipe.ts';
import { coordinatorFlagOf, launch, recorded, serve, stop, trainsWith, workersOf } from '../support/runs.ts';

const place = temporaryPlace();
afterAll(() => place[Symbol.dispose]());

const PLUGIN = `--plugin=${join(import.meta.dirname, '../support/native-faults.mjs')}`;
const RECIPE = `--recipe=${place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS })}`;
const IN_A_STEP = naming(/^(?:waiting for data|gradients|apply)$/);
const A_CALL = naming(/^TFE?_\w+\(\w+\)$/);

const withFault = (args: readonly string[], fault: string): RunningProgram =>
  circlet([...args, PLUGIN], { cwd: place.path, env: { NATIVE_FAULT: fault } });

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

describe('a training worker that crashes in native code', () => {
  it('is in the events and the report of a run that survives it', async () => {
    const flags = [RECIPE, PLUGIN, '--workers=1', '--run-dir=survives'];
    await using program = launch(place, flags, { NATIVE_FAULT: 'on request' });
    await program.logged({ event: 'step', step: 3 });
    const { pid } = workersOf(program)[0] as LiveProcess;
    writeFileSync(join(place.path, `crash-${pid}`), '');
    const { reason } = await program.logged({ event: 'worker lost' });
    await trainsWith(program, 1);
    await stop(program);

    const crashes = place.events('survives').filter(({ event }) => event === 'worker crashed');
    expect(crashes).toMatchObject([{ host: hostname(), pid, signal: 'SIGSEGV', phase: IN_A_STEP, lastCall: A_CALL }]);
    expect(crashes[0]?.step).toBeGreaterThanOrEqual(3);
    expect(reason).toEqual(naming('SIGSEGV', String(crashes[0]?.['phase'])));
    await using report = circlet(['report', 'survives', '--skip-embeddings'], { cwd: place.path });
    await report.ended;
    expect(readFileSync(join(place.path, 'survives/report/index.html'), 'utf8')).toContain('SIGSEGV');
  });

  it('is in the error of a run that it ends', async () => {
    await using program = withFault(['launch', RECIPE, '--workers=1', '--run-dir=fails'], 'SIGABRT');
    expect(await program.ended).toMatchObject({ code: 1, stderr: naming('SIGABRT', 'loading the plugins') });
  });

  it('is recorded, with the graph that was running, by the task that leads a job of two nodes', async () => {
    const env = { CIRCLET_SECRET: 'a-secret-of-this-test-0123456789' };
    const flags = [
      RECIPE,
      '--run-dir=nodes',
      '--nodes=2',
      '--hang-timeout=2',
      `--rendezvous=127.0.0.1:${await freePort()}`,
    ];
    await using leader = launch(place, [...flags, '--node-rank=0'], env);
    await using follower = launch(place, [...flags, '--node-rank=1'], env);
    // By then the graphs for other world sizes have been compiled.
    await leader.logged({ event: 'step', step: 30 });
    const { pid } = workersOf(follower)[0] as LiveProcess;
    // While its peer is stopped, the worker stays in one collective op.
    kill((workersOf(leader)[0] as LiveProcess).pid, 'SIGSTOP');
    const hang = await recorded(
      place,
      'nodes',
      leader,
      ({ event, text }) => event === 'hang' && /rank 1 waits/.test(text ?? ''),
    );
    kill(pid, 'SIGKILL');
    const crash = await recorded(place, 'nodes', leader, { event: 'worker crashed' });
    expect(crash).toMatchObject({ pid, signal: 'SIGKILL', phase: 'gradients', lastCall: A_CALL });
    // The signal decides which op that is. Those of the labels and the gradient norm run outside the gradients' graph.
    const isInGraph = !/'(?:labels|gradient norm)'/.test(hang.text ?? '');
    const graphs = (crash['runningCalls'] as string[]).filter((call) => /^TFE_Execute\(circlet.*gradients/.test(call));
    expect(graphs.length > 0).toBe(isInGraph);
  });

  it.each([
    ['circlet join', circlet],
    ['the worker program, which starts itself again', worker],
  ])('reaches the coordinator from %s', async (_name, start) => {
    const folder = `by-hand-${start.name}`;
    const token = `--token-file=${folder}.token`;
    const waits = ['--worker-wait=1', '--coordinator-wait=1', '--heartbeat-timeout=2', '--hang-timeout=5'];
    await using coordinator = serve(place, [
      RECIPE,
      '--workers=1',
      `--run-dir=${folder}`,
      '--security=encrypted',
      token,
      ...waits,
    ]);
    const flags = ['join', await coordinatorFlagOf(coordinator), token, '--threads=1'];
    await using joined = start(flags, { cwd: place.path, env: { UV_THREADPOOL_SIZE: undefined } });
    const pid = (await coordinator.logged({ event: 'worker joined' }))['pid'] as number;
    await coordinator.logged({ event: 'step', step: 3 });
    kill(pid, 'SIGBUS');
    const crash = await recorded(place, folder, coordinator, { event: 'worker crashed' });
    expect(crash).toMatchObject({ pid, signal: 'SIGBUS', phase: IN_A_STEP, lastCall: A_CALL });
    const evidence = naming('SIGBUS', String(crash['phase']));
    expect(await joined.ended).toMatchObject({ code: 1, stderr: evidence });
    // The coordinator waits half a minute for its only worker, so one row is enough.
    if (start === circlet) expect(await coordinator.ended).toMatchObject({ code: 1, stderr: evidence });
  });
});

describe('a task', () => {
  // A task loads its plugins before it opens the model.
  const EMBED = [
    'embed',
    '--model=empty.safetensors',
    `--images=${place.data}`,
    '--output=embedded.npy',
    '--threads=1',
  ];
  writeFileSync(join(place.path, 'empty.safetensors'), '');

  it.each(['SIGSEGV', 'SIGABRT', 'SIGBUS', 'SIGILL', 'SIGFPE'])(
    'names %s on another thread, and its phase',
    async (signal) => {
      await using program = withFault(EMBED, signal);
      expect(await program.ended).toMatchObject({ code: 1, stderr: naming(signal, 'loading the plugins') });
    },
  );

  it('has megabytes of stack in an asynchronous native call', async () => {
    await using program = withFault(EMBED, 'deep stack');
    await program.printed(/regcomp returned 0/);
  });
});
