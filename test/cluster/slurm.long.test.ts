import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { until } from '../e2e/support/deadline.ts';
import { withoutOuterNx } from '../e2e/support/nx.ts';
import { temporaryPlace } from '../e2e/support/place.ts';
import { kill, workspace } from '../e2e/support/program.ts';
import { endlessRun, expectProven, expectSavedOnStop, firstStepOf, trainsAgain } from './support/attempts.ts';
import { twoNodes, untilIdle } from './support/nodes.ts';
import { startSlurm, TRACKINGS, whyNoSlurm } from './support/slurm.ts';

it('trains on two Slurm nodes without a shared disk, through a cancel, a time limit and a killed coordinator', async ({
  skip,
}) => {
  skip(whyNoSlurm() !== '', whyNoSlurm());
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  using slurm = await startSlurm(place, nodes);
  const args = endlessRun(place);
  const submit = (options: string[], ...more: string[]): Promise<string> => slurm.submit(options, [...args, ...more]);
  // The first job runs on hostb alone, so the run folder is never on the node of task 0 afterwards.
  const folder = 'disk-1/job';

  const alone = await submit(['--nodes=1', '--nodelist=hostb'], '--workers=1');
  await trainsAgain(place, folder, 1);
  await slurm.run('scancel', alone);
  await slurm.untilQueue('');
  expectSavedOnStop(place, folder, 1);

  const cancelled = await submit([]);
  await trainsAgain(place, folder, 2);
  await slurm.run('scancel', cancelled);
  await slurm.untilQueue('');
  await untilIdle(nodes);
  const savedStep = expectSavedOnStop(place, folder, 2);

  const job = await submit([]);
  await trainsAgain(place, folder, 3);
  nodes.b.processes(/^\S*node \S*coordinator\S* launch/).forEach(({ pid }) => kill(pid));
  await trainsAgain(place, folder, 4);

  // With a limit that is nearer than the script's --signal asks for, Slurm sends the signal at its next check.
  await slurm.run('scontrol', 'update', `JobId=${job}`, 'TimeLimit=2');
  await slurm.untilQueue('PENDING');
  expectSavedOnStop(place, folder, 3);
  expect(firstStepOf(place, folder)).toBe(savedStep);
  await slurm.restart(job);
  await trainsAgain(place, folder, 5);
  await slurm.run('scancel', job);
  await slurm.untilQueue('');
  const steps = expectSavedOnStop(place, folder, 4) + 2;

  await submit(['--wait'], `--steps=${steps}`);
  expect(await expectProven(place, folder, steps)).toEqual([1, 2, 2, 2, 2, 2]);
  expect(JSON.parse(readFileSync(join(place.path, folder, 'run.json'), 'utf8'))).toMatchObject({
    security: 'encrypted',
  });
  expect(readdirSync(nodes.a.disk)).toEqual([]);
  await untilIdle(nodes);
});

it('keeps training when Slurm has noticed a lost node, and requeues a job that has lost its first node', async ({
  skip,
}) => {
  skip(whyNoSlurm() !== '', whyNoSlurm());
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  using slurm = await startSlurm(place, nodes, 'pgid');
  const job = await slurm.submit([], endlessRun(place, 'job'));
  const stateOfJob = (): Promise<string> => slurm.run('squeue', '-h', '-O', 'State,NodeList,RestartCnt');
  await trainsAgain(place, 'job', 1);

  await slurm.lose(nodes.b);
  expect(await trainsAgain(place, 'job', 2)).toMatchObject({ workers: 1 });
  await until('srun to notice', slurm.log, (log) => log.includes('Node failure on hostb'));
  const numSteps = (): number => slurm.log().split('"event":"step"').length;
  const numBefore = numSteps();
  await until('further steps', numSteps, (now) => now > numBefore + 2);
  expect(await stateOfJob()).toMatch(/^RUNNING +hosta +0$/);

  // The script's next attempt has one task for each node that is left.
  nodes.a.processes(/^\S*node \S*coordinator\S* launch/).forEach(({ pid }) => kill(pid));
  await trainsAgain(place, 'job', 3);
  expect(slurm.log().split('Attempt 1')[1]).not.toContain('task 1 of');
  expect(await stateOfJob()).toMatch(/^RUNNING +hosta +0$/);
  await slurm.run('scancel', job);
  await slurm.untilQueue('');
  await untilIdle(nodes);
  expectSavedOnStop(place, 'job', 1);

  await slurm.restore(nodes.b);
  await slurm.submit([], endlessRun(place, 'job'));
  await until('both tasks', slurm.log, (log) => log.split('Attempt 1')[1]?.includes('task 1 of') === true);
  await slurm.lose(nodes.a);
  await slurm.untilQueue('PENDING');
});

it("resumes each trial of the manual's sweep after a preemption", async ({ skip }) => {
  skip(whyNoSlurm() !== '', whyNoSlurm());
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  using slurm = await startSlurm(place, nodes, 'pgid');
  const [script = ''] =
    /#!\/bin\/bash\n[^`]*--standalone[^`]*/.exec(readFileSync(join(workspace, 'docs/train/sweeps.md'), 'utf8')) ?? [];
  // Without this option, the time limit ends the script before it can requeue the job.
  expect(script).toMatch(/^#SBATCH .*--signal=TERM@/m);
  const flags = endlessRun(place).filter((flag) => !flag.startsWith('--run-dir'));
  writeFileSync(join(place.path, 'sweep.sh'), script.replace('--data=photos', `${flags.join(' ')} --workers=1`));
  const job = await slurm.run('sbatch', '--parsable', '--ntasks=2', '--output=slurm.out', 'sweep.sh');
  const trials = ['sweep/32', 'sweep/64'];
  for (const trial of trials) await trainsAgain(place, trial, 1);
  // This signals only the tasks, so it is their exit code that makes the script requeue the job.
  await slurm.run('scancel', '--signal=TERM', job);
  await slurm.untilQueue('PENDING');
  const savedSteps = trials.map((trial) => expectSavedOnStop(place, trial, 1));
  await slurm.restart(job);
  for (const trial of trials) await trainsAgain(place, trial, 2);
  for (const trial of trials) await slurm.run('circlet', 'stop', trial);
  await slurm.untilQueue('');
  expect(trials.map((trial) => firstStepOf(place, trial))).toEqual(savedSteps);
  expect(await slurm.run('scontrol', 'show', 'job', job)).toMatch(/JobState=COMPLETED.*Restarts=1/s);
});

describe.for(TRACKINGS)('with proctrack/%s', (tracking) => {
  it("saves on scancel under the guide's line, Nx and the script, and warns and ends under npx", async ({ skip }) => {
    skip(whyNoSlurm(tracking) !== '', whyNoSlurm(tracking));
    using place = temporaryPlace();
    await using nodes = await twoNodes(place);
    using slurm = await startSlurm(place, nodes, tracking);
    // The folder stands in for a clone.
    mkdirSync(join(place.path, 'node_modules/.bin'), { recursive: true });
    symlinkSync(join(place.path, 'bin/circlet'), join(place.path, 'node_modules/.bin/circlet'));
    writeFileSync(join(place.path, 'package.json'), '{}');
    const args = endlessRun(place, join(place.path, 'job'));
    const cancel = async (nth: number): Promise<void> => {
      await trainsAgain(place, 'job', nth);
      await slurm.run('scancel', '--partition=all');
      await slurm.untilQueue('');
      await untilIdle(nodes);
    };

    const guide = readFileSync(join(workspace, 'docs/scale/other-launchers.md'), 'utf8');
    const [, secret, srun] =
      /^(export CIRCLET_SECRET.*)\n[^`]*^(srun .* circlet launch) /m.exec(guide) ?? expect.unreachable();
    const line = `cd "$0"\n${secret}\n${srun} "$@"`;
    const throughNx = line.replace('circlet launch', 'nx run coordinator:launch');
    const first = slurm.start(['bash', '-c', throughNx, workspace, ...args], withoutOuterNx());
    await cancel(1);
    expectSavedOnStop(place, 'job', 1);
    expect((await first.ended).code).not.toBe(0);
    expect(first.output).not.toContain('without a checkpoint');

    if (tracking === 'pgid') {
      const direct = slurm.start(['bash', '-c', line, workspace, ...args], withoutOuterNx());
      await cancel(2);
      expectSavedOnStop(place, 'job', 2);
      expect((await direct.ended).code).toBe(75);
    }

    // The tests above cancel the script under the other trackings.
    if (tracking === 'cgroup') {
      await slurm.submit([], args);
      await cancel(2);
      expectSavedOnStop(place, 'job', 2);
      expect(slurm.log()).not.toContain('without a checkpoint');
    }

    const wrapped = slurm.start(['srun', '--nodes=2', 'npx', '--no', 'circlet', 'launch', ...args], {
      npm_config_update_notifier: 'false',
    });
    await cancel(tracking === 'linuxproc' ? 2 : 3);
    expect(wrapped.output).toMatch(/through np[mx].*without a checkpoint/);
    // Only this tracking loses sight of npm. The others kill the task as soon as npm's shell has died.
    if (tracking === 'linuxproc') expectSavedOnStop(place, 'job', 2);
  });
});
