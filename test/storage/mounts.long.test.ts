import { copyFileSync, existsSync, mkdirSync, openSync, closeSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { locateRuntime } from '@circlet/tensorflow';
import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { until } from '../e2e/support/deadline.ts';
import { type Place, temporaryPlace } from '../e2e/support/place.ts';
import { circlet, entries, kill, type RunningProgram, start } from '../e2e/support/program.ts';
import { ENDLESS } from '../e2e/support/recipe.ts';
import { checkpointsOf, JSON_LOG, lastJson, reportOf, savedFrom, stop, succeeded } from '../e2e/support/runs.ts';
import { canMount, mount } from './support/mounts.ts';

/** Starts a command whose cache is in the place. */
function command(place: Place, ...args: string[]): RunningProgram {
  const env = { XDG_CACHE_HOME: join(place.path, 'cache'), CIRCLET_TENSORFLOW_DIR: locateRuntime().directory };
  return circlet(args, { cwd: place.path, env });
}

async function run(place: Place, ...args: string[]): Promise<string> {
  await using program = command(place, ...args);
  return await succeeded(program);
}

const LAUNCH = ['launch', '--workers=1', '--threads=1', '--skip-embeddings', JSON_LOG];
const launch = (place: Place, ...args: string[]) => command(place, ...LAUNCH, ...args);
const endless = (place: Place) => `--recipe=${place.recipe({ steps: ENDLESS })}`;
const filesIn = (place: Place, folder: string) =>
  place.files().filter((name) => name.startsWith(`${folder}/`) && statSync(join(place.path, name)).isFile());

/** Asserts that the ledger, the events, the log and the curves in the store reach to a run's last step. */
async function expectWholeRecords(place: Place, folder: string, steps: number): Promise<void> {
  const read = (name: string) => readFileSync(join(place.path, folder, name), 'latin1');
  expect(place.events(folder).at(-1)).toMatchObject({ event: 'ended', steps });
  expect(read('coordinator.log')).toContain(`after ${steps} steps`);
  const curves = readdirSync(join(place.path, folder, 'tensorboard')).map((name) => read(`tensorboard/${name}`));
  expect(curves.join().split('train/loss').length - 1).toBe(steps);
  await using audit = command(place, 'audit', folder, '--json');
  expect(lastJson((await audit.ended).stdout)).toMatchObject({ steps, findings: [{ kind: 'unfinished' }] });
}

/** Asserts that the outputs on the mount equal those on a disk, and that nothing else is left there or in the cache. */
async function expectOutputs(place: Place, model: string): Promise<void> {
  for (const disk of ['.', 'disk']) {
    await run(place, 'embed', `--model=${model}`, '--images=images', `--output=${disk}/new/all.npy`, '--threads=1');
    await run(place, 'prepare', '--data=images', `--out=${disk}/new/set`);
    await run(place, 'export', `--model=${model}`, '--format=safetensors', `--out=${disk}/new/model.safetensors`);
  }
  const contents = (folder: string) => filesIn(place, folder).map((name) => readFileSync(join(place.path, name)));
  expect(contents('store/new')).toEqual(contents('new'));
  await run(place, 'export', `--model=${model}`, '--format=tfjs', '--page', '--out=disk/web');
  mkdirSync(join(place.path, 'disk/report'));
  await run(place, 'report', model, '--out=disk/report');
  expect(filesIn(place, 'store')).toEqual(expect.arrayContaining(['store/web/index.html', 'store/report/index.html']));
  expect(filesIn(place, 'store').filter((name) => /probe|partial/.test(name))).toEqual([]);
  expect(filesIn(place, 'cache/circlet/mounted')).toEqual([]);
}

describe.skipIf(!canMount)('a mounted bucket', () => {
  it.each(['rclone', 'Mountpoint'] as const)(
    'of %s takes a run that is stopped and resumed, and outputs',
    async (kind) => {
      using place = temporaryPlace();
      using _mount = await mount(place, kind);
      const args = [endless(place), '--run-dir=disk/one'];
      await using first = launch(place, ...args);
      await first.logged(savedFrom(5));
      const stampOfLock = () => statSync(join(place.path, 'store/one/.coordinator-lock')).mtimeMs;
      const stamp = stampOfLock();
      await until('a renewal of the lock', stampOfLock, (later) => later > stamp);
      await using rival = launch(place, ...args, '--resume=disk/one');
      expect(await rival.ended).toMatchObject({ code: 2, stderr: naming('still has a coordinator') });
      await run(place, 'stop', 'disk/one');
      await succeeded(first);
      expect(first.log.filter(({ text = '' }) => /cannot (write|lock)/i.test(text))).toEqual([]);
      const { steps: stoppedAt } = reportOf(first) as unknown as { steps: number };
      expect(filesIn(place, 'cache/circlet/mounted')).toEqual([]);

      await using second = launch(place, ...args, '--resume=disk/one');
      expect((await second.logged({ event: 'step' })).step).toBeGreaterThanOrEqual(stoppedAt);
      await second.logged(savedFrom(stoppedAt + 20));
      await expectWholeRecords(place, 'store/one', await stop(second));
      expect(checkpointsOf(place, 'store/one')).toHaveLength(3);

      await using refused = launch(place, ...args, '--resume=disk/one', '--set=model.embeddingDimension=7');
      expect(await refused.ended).toMatchObject({ code: 2, stderr: naming('embeddingDimension') });
      await using repeated = launch(place, ...args);
      expect(await repeated.ended).toMatchObject({ code: 2, stderr: naming('holds files') });
      expect(filesIn(place, 'cache/circlet/mounted')).toEqual([]);
      await expectOutputs(place, 'disk/one');
      expect(filesIn(place, 'store')).toContain('store/one/summary.json');
    },
  );

  it('of gcsfuse holds the folder of all runs, and a run there is taken over', async () => {
    using place = temporaryPlace();
    using _mount = await mount(place, 'Gcsfuse');
    await using first = launch(place, endless(place), '--runs=disk/runs');
    await first.logged(savedFrom(5));
    await until('runs/latest', () => existsSync(join(place.path, 'disk/runs/latest')), Boolean);
    kill(first.pid);
    await first.ended;
    await using second = command(place, 'take-over', 'disk/runs/latest', '--skip-embeddings', JSON_LOG);
    await second.logged({ event: 'worker came back' });
    await second.logged({ event: 'checkpoint saved' });
    const steps = await stop(second);
    expect(checkpointsOf(place, 'store/runs/latest').at(-1)).toBe(`step-${String(steps).padStart(6, '0')}`);
    expect(existsSync(join(place.path, 'store/runs/latest/model.safetensors'))).toBe(true);
    await run(place, 'prepare', '--data=images', '--out=disk/set');
    await run(place, 'report', 'disk/runs/latest');

    const report = () =>
      filesIn(place, 'store')
        .filter((name) => name.includes('/report/'))
        .map((name) => [name, readFileSync(join(place.path, name), 'latin1')]);
    const earlier = report();
    expect(earlier.length).toBeGreaterThan(2);
    const limited = ['--fsize=1000', process.execPath, entries.circlet, 'report', 'disk/runs/latest'];
    await using failing = start('prlimit', limited, { cwd: place.path });
    expect(await failing.ended).toMatchObject({ code: 2, stderr: naming('cannot write', 'latest/report') });
    expect(report()).toEqual(earlier);
    const plots = join(place.path, 'store/runs/latest/report');
    copyFileSync(join(plots, 'cmc.svg'), join(plots, 'mine.svg'));
    const withMine = report().map(([name]) => name);
    // A report that is interrupted leaves such a file.
    copyFileSync(join(plots, 'cmc.png'), join(plots, 'cmc.png.circlet-7.partial'));
    await run(place, 'report', 'disk/runs/latest');
    expect(report().map(([name]) => name)).toEqual(withMine);
  });

  it('that cannot replace a file takes new outputs, and refuses a run with the flags that help', async () => {
    using place = temporaryPlace();
    using _mount = await mount(place, 'WriteOnce');
    await run(place, ...LAUNCH, `--recipe=${place.recipe({ steps: 2 })}`, '--run-dir=local');
    await expectOutputs(place, 'local');
    await using program = launch(place, endless(place), '--run-dir=disk/one');
    expect(await program.ended).toMatchObject({ code: 2, stderr: naming('--allow-overwrite', 's3://') });
  });
});

describe.skipIf(!canMount)('a share', () => {
  it('that is slow is used in place, and gets the steps of many messages in one write', async () => {
    using place = temporaryPlace();
    using _mount = await mount(place, 'Slow');
    await using program = launch(place, endless(place), '--run-dir=disk/one');
    await program.logged({ event: 'step', step: 60 });
    expect(filesIn(place, 'cache/circlet/mounted')).toEqual([]);
    await expectWholeRecords(place, 'store/one', await stop(program));
  });

  it('keeps saving while an old checkpoint is open, and writes nothing while it is away', async () => {
    using place = temporaryPlace();
    using firstMount = await mount(place, 'bindfs');
    await using program = launch(place, endless(place), '--run-dir=disk/runs/one');
    const { step = 0, path } = await program.logged({ event: 'checkpoint saved' });
    const held = openSync(join(String(path), 'model.safetensors'), 'r');
    for (let count = 0; count < 6; count++) await program.logged(savedFrom(step));
    closeSync(held);
    expect(program.log.filter(({ event }) => event === 'checkpoint failed')).toEqual([]);

    firstMount[Symbol.dispose]();
    const isGone = ({ event, reason }: { event?: string; reason?: unknown }) =>
      event === 'checkpoint failed' && String(reason).includes('not mounted');
    await program.logged(isGone);
    {
      using _secondMount = await mount(place, 'bindfs');
      await program.logged({ event: 'checkpoint saved' });
    }
    program.child.kill('SIGTERM');
    expect((await program.ended).code).toBe(1);
    expect(readdirSync(join(place.path, 'disk'))).toEqual([]);
  });

  it.runIf(process.getuid?.() === 0)('whose files belong to another user has a lock and a failover', async () => {
    using place = temporaryPlace();
    using _mount = await mount(place, 'bindfs', ['--force-user=12345', '--perms=a+rwX']);
    const asOther = (...args: string[]) =>
      start('setpriv', ['--bounding-set=-fowner', process.execPath, entries.circlet, ...args], { cwd: place.path });
    await using first = asOther(...LAUNCH, endless(place), '--run-dir=disk/one');
    await first.logged(savedFrom(5));
    const stampOfLock = () => statSync(join(place.path, 'store/one/.coordinator-lock')).mtimeMs;
    const stamp = stampOfLock();
    await until('a renewal of the lock', stampOfLock, (later) => later > stamp);
    kill(first.pid);
    await first.ended;
    expect(readdirSync(join(place.path, 'store/one')).join()).not.toContain('keys');
    await using second = asOther('take-over', 'disk/one', '--skip-embeddings', JSON_LOG);
    await second.logged({ event: 'worker came back' });
    await stop(second);
    expect(first.output + second.output).not.toContain('EPERM');
  });
});
