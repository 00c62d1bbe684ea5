import { once } from 'node:events';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { naming } from '@circlet/testing/matchers';
import { beforeAll, describe, expect, it } from 'vitest';
import { flagsOf, printedBy, wholeHelp } from './support/help.ts';
import { npxNx, NX, withoutOuterNx } from './support/nx.ts';
import { type Place, temporaryPlace } from './support/place.ts';
import { entries, kill, type RunningProgram, start, untilAllGone, workspace } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { checkpointsOf, JSON_LOG, workersOf } from './support/runs.ts';

// What users type goes through npx, npm, a shell and Nx before it reaches circlet; so do Ctrl-C and kill.

const CTRL_C = '\u0003';

/** The step counter of the progress line. */
const PROGRESS = new RegExp(`[1-9]\\d*/${ENDLESS}`);

describe('the help', () => {
  it('is printed in full through Nx', async () => {
    const help = await wholeHelp();
    expect(await printedBy(npxNx('coordinator:help', ['all']))).toContain(help.trimEnd());
  });
});

describe('the targets', () => {
  const nx = async (...args: string[]) => await start(NX, args, { cwd: workspace, env: withoutOuterNx() }).ended;

  it('have their own --help and descriptions, in projects of the right type', async () => {
    const { stdout } = await nx('run', 'coordinator:join', '--help');
    expect(stdout).toContain('--token-file');
    expect(stdout).not.toContain('run-commands');
    const launch = (await nx('run', 'coordinator:launch', '--help')).stdout.split('\n');
    expect(launch.slice(0, 40).join('\n')).toMatch(/--recipe=\S+ --data=[^]*npx circlet launch --help/);
    expect(launch.length).toBeLessThan(120);
    expect(JSON.parse((await nx('show', 'project', 'coordinator', '--json')).stdout)).toMatchObject({
      projectType: 'application',
      targets: { launch: { metadata: { description: naming('Train') } } },
    });
    const affected = await nx('show', 'projects', '--affected', '--json', '--files=tools/deploy/slurm/train.sbatch');
    expect(JSON.parse(affected.stdout)).toEqual(expect.arrayContaining(['deploy', 'test']));
  });

  it('are no dependencies of the tests, because they would build beside them', async () => {
    const { stdout } = await nx('run-many', '-t', 'test', 'test-long', '--graph=stdout');
    const tasks = Object.keys((JSON.parse(stdout) as { tasks: { tasks: object } }).tasks.tasks);
    expect(tasks.filter((id) => id.startsWith('coordinator:')).sort()).toEqual(
      ['build', 'test', 'test-long'].map((target) => `coordinator:${target}`),
    );
  });

  it('say where relative paths start when a command fails in a subfolder', async () => {
    const options = { cwd: join(workspace, 'docs'), env: withoutOuterNx() };
    const { stdout, stderr } = await start('npx', ['nx', 'run', 'coordinator:launch', '--data=images'], options).ended;
    expect(stdout + stderr).toContain(`paths at ${workspace}, not at ${options.cwd}`);
  });

  it('take a recipe as a configuration, refuse an unknown one, and leave the builds alone', async () => {
    const built = () => [entries.circlet, entries.worker].map((file) => statSync(file).ctimeMs);
    const before = built();
    const { stdout } = await nx('run', 'coordinator:launch:face-r100', '--check', '--args=--batch-size 32');
    expect(stdout).toMatch(/name: face-r100[^]*global: 32/);
    expect(built()).toEqual(before);
    const misspelt = await nx('run', 'coordinator:launch:face-r10', '--check');
    expect(misspelt.code).toBe(1);
    expect(misspelt.stdout + misspelt.stderr).toContain('face-r100');
  });
});

describe('every flag in the help', () => {
  let flagsByTarget: Map<string, string[]>;
  beforeAll(async () => {
    flagsByTarget = flagsOf(await wholeHelp());
  });

  /** Values that a shell or Nx could spoil. */
  const values: Readonly<Record<string, string>> = {
    data: '/a folder/with [spaces]',
    set: 'model.inputShape=[64,64,3]',
    recipe: '$HOME "it\'s"',
    'camera-pattern': '_c(\\d)s|x',
    bind: 'tcp://127.0.0.1:*',
    link: '25Gbps,latency=30us',
  };

  it('reaches the program through Nx as it was typed', async () => {
    using place = temporaryPlace();
    const flags = [...new Set([...flagsByTarget.values()].flat())].map((flag) => {
      const [, name = '', value] = /^--([a-z-]+)(\[?=.*)?$/.exec(flag) ?? [];
      return value === undefined ? `--${name}` : `--${name}=${values[name] ?? '7'}`;
    });
    expect(flags.length).toBeGreaterThan(60);
    const typed = [...flags, '--batch-size=32', '--set=seed=2', '--data=more', '--trace', 'runs/a run', 'runs/another'];
    const record = join(place.path, 'arguments.json');
    const recorder = join(import.meta.dirname, 'support/record-arguments.mjs');
    const env = { NODE_OPTIONS: `--import=${recorder}`, CIRCLET_E2E_ARGUMENTS: record };
    await printedBy(npxNx('coordinator:launch', typed, { env }));
    expect(JSON.parse(readFileSync(record, 'utf8'))).toEqual(['launch', ...typed]);
  });
});

describe('Ctrl-C and kill', () => {
  /** One worker, where all that matters is whether a signal comes through to the coordinator; how several end: ends.long.test.ts. */
  function endless(place: Place, numWorkers = 1): RunningProgram {
    const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS });
    const flags = [
      `--recipe=${recipe}`,
      `--workers=${numWorkers}`,
      '--threads=1',
      `--runs=${join(place.path, 'runs')}`,
    ];
    return npxNx('coordinator:launch', flags, { columns: 80 });
  }

  const reportOf = (place: Place): unknown =>
    JSON.parse(readFileSync(join(place.path, 'runs/latest/report.json'), 'utf8'));

  it('one Ctrl-C in the terminal finishes the step, saves and leaves', async () => {
    using place = temporaryPlace();
    // The terminal sends it to the workers too.
    await using program = endless(place, 2);
    await program.printed(PROGRESS);
    program.type(CTRL_C);
    const { stdout } = await program.ended;
    const checkpoints = checkpointsOf(place, 'runs/latest');
    expect(checkpoints).toHaveLength(1);
    // Nx still passes on what the run prints after Ctrl-C.
    expect(stdout).toContain(checkpoints[0]);
    expect(stdout).toContain('report/index.html');
    expect(reportOf(place)).toMatchObject({ complete: false });
    await untilAllGone(program);
  });

  it('a second Ctrl-C stops at once', async () => {
    using place = temporaryPlace();
    await using program = endless(place);
    await program.printed(PROGRESS);
    // Workers that cannot finish their step: only the second press ends this.
    workersOf(program).forEach(({ pid }) => kill(pid, 'SIGSTOP'));
    // Presses close together count as one, so Ctrl-C is pressed until the program exits.
    const pressing = setInterval(() => program.type(CTRL_C), 700);
    await program.ended.finally(() => clearInterval(pressing));
    await untilAllGone(program);
    expect(readdirSync(place.path)).not.toContain('runs');
  });

  it('SIGTERM to Nx: it waits for the checkpoint and the report', async () => {
    using place = temporaryPlace();
    const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS });
    const flags = [`--recipe=${recipe}`, '--workers=2', '--threads=1', `--runs=${place.path}/runs`, JSON_LOG];
    await using program = start(NX, ['run', 'coordinator:launch', ...flags], { cwd: workspace, env: withoutOuterNx() });
    await program.logged({ event: 'training started' });
    program.child.kill('SIGTERM');
    await once(program.child, 'exit');
    expect(checkpointsOf(place, 'runs/latest'), program.output).toHaveLength(1);
    expect(readdirSync(join(place.path, 'runs/latest/report'))).toContain('index.html');
    await untilAllGone(program);
  });

  it.each(['SIGTERM', 'SIGKILL'] as const)('%s of npx alone: the run saves and leaves', async (signal) => {
    using place = temporaryPlace();
    await using program = endless(place);
    await program.printed(PROGRESS);
    const npx = program
      .processes()
      .find(({ command }) => /npm exec nx|npx nx/.test(command) && !/python/.test(command));
    expect(npx).toBeDefined();
    kill(npx?.pid as number, signal);
    await untilAllGone(program);
    expect(reportOf(place)).toMatchObject({ complete: false });
  });
});
