import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from '@circlet/testing/free-port';
import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { get, until } from './support/deadline.ts';
import { type EventPattern, matches, parseEvents } from './support/events.ts';
import { withLocalSsh } from './support/local-ssh.ts';
import { NX, withoutOuterNx } from './support/nx.ts';
import { type Place, temporaryPlace } from './support/place.ts';
import { entries, inTerminal, kill, type RunningProgram, start, untilAllGone, workspace } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { checkpointsOf, JSON_LOG, launch } from './support/runs.ts';

function endless(place: Place): string[] {
  const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS });
  return [`--recipe=${recipe}`, `--run-dir=${place.path}/run`, '--workers=1', '--threads=1', '--skip-embeddings'];
}

const recorded = (place: Place, pattern: EventPattern): Promise<unknown> =>
  until(
    'an event of the run',
    () => place.events('run'),
    (events) => events.some((event) => matches(event, pattern)),
  );

describe('when the terminal closes', () => {
  /** Nx kills what is left of a task after this time. The launcher and the run look at their ancestors every second. */
  const [GRACE_MS, OBSERVED_MS] = [1_000, 5_000];

  /** Types a line into an interactive shell, and closes its terminal once the run trains. */
  async function hangUpOn(place: Place, line: string, before?: () => Promise<unknown>): Promise<RunningProgram> {
    const env = {
      ...withoutOuterNx(),
      NX_PROCESS_KILL_GRACE_PERIOD: String(GRACE_MS),
      HISTFILE: '/dev/null',
      PATH: withLocalSsh(place),
    };
    const shell = inTerminal(['bash', '--norc', '--noprofile', '-i'], 200, { cwd: workspace, env });
    shell.type(`${line}\n`);
    await recorded(place, { event: 'training started' });
    await before?.();
    shell.child.kill('SIGKILL');
    await shell.ended;
    return shell;
  }

  /** Waits until the run has trained well beyond the hang-up, and then stops it in another way. */
  async function expectStillTraining(place: Place, shell: RunningProgram, stop: () => void): Promise<void> {
    await sleep(OBSERVED_MS);
    expect(place.events('run').filter(({ event }) => /^stopping|^ended|lost/.test(event))).toEqual([]);
    stop();
    await untilAllGone(shell);
    expect(checkpointsOf(place, 'run')).toHaveLength(1);
  }

  it.each([
    ['circlet', `${process.execPath} ${entries.circlet} launch`, /main\.js launch/],
    ['npx and Nx', 'npx nx run coordinator:launch', /circlet\.js launch/],
  ])('a run under nohup continues through %s', async (_name, command, program) => {
    using place = temporaryPlace();
    const log = join(place.path, 'log');
    await using shell = await hangUpOn(place, `nohup ${command} ${endless(place).join(' ')} >${log} 2>&1 &`);
    const survivor = () => shell.processes().findLast(({ command }) => program.test(command));
    await expectStillTraining(place, shell, () => kill(survivor()?.pid as number, 'SIGTERM'));
    expect(readFileSync(log, 'utf8')).toContain('report/index.html');
    expect(readFileSync(log, 'utf8')).not.toMatch(/warning: .*nohup/);
  });

  it('a run that prints there saves, and tells Prometheus that nobody asked it to stop', async () => {
    using place = temporaryPlace();
    const port = await freePort();
    const headers = { 'x-prometheus-scrape-timeout-seconds': '10' };
    const scrape = async () => (await get(`http://127.0.0.1:${port}/metrics`, headers)).text();
    const flags = [...endless(place), JSON_LOG, `--metrics-port=${port}`].join(' ');
    await using shell = await hangUpOn(place, `npx nx run coordinator:launch ${flags}`, scrape);
    await until('the last state', scrape, (page) => /^circlet_run_state.*state="failed"/m.test(page));
    await untilAllGone(shell);
    expect(checkpointsOf(place, 'run')).toHaveLength(1);
  });

  it('a run on --hosts continues with its launcher', async () => {
    using place = temporaryPlace();
    const hosts = `--hosts=a --rendezvous=127.0.0.1 --runs=${place.path}/runs ${endless(place).join(' ')}`;
    await using shell = await hangUpOn(place, `npx nx run coordinator:launch ${hosts}`);
    await expectStillTraining(place, shell, () => {
      expect(shell.processes().filter(({ command }) => command.includes('ssh-relay'))).toHaveLength(1);
      writeFileSync(/touch (\S+\/stop)/.exec(shell.output)?.[1] as string, '');
    });
  });

  it('Nx with isolated plugins says that nohup cannot protect the run', async () => {
    using place = temporaryPlace();
    const env = { ...withoutOuterNx(), NX_ISOLATE_PLUGINS: 'true' };
    await using program = start(NX, ['run', 'coordinator:launch', ...endless(place)], { cwd: workspace, env });
    await program.printed(/warning: .*nohup npx circlet launch/);
  });
});

it("an interrupted notebook's cell saves its step, has shown one line of progress, and leaves no process", async () => {
  using place = temporaryPlace();
  const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS });
  const command = [process.execPath, entries.circlet, 'launch', `--recipe=${recipe}`, '--workers=2', '--threads=1'];
  const options = { cwd: place.path, env: { JPY_PARENT_PID: '1' } };
  await using cell = inTerminal(
    ['sh', '-c', 'echo "pid $$."; exec "$@"', 'sh', ...command, '--run-dir=run'],
    80,
    options,
  );
  const [, pid] = await cell.printed(/pid (\d+)\./);
  await cell.printed(/step [1-9]\d\//);
  // IPython kills the command soon after Ctrl-C.
  cell.type('\x03');
  await cell.printed(/Stopping/);
  kill(Number(pid));
  await untilAllGone(cell);
  expect(checkpointsOf(place, 'run')).toHaveLength(1);
  expect(cell.output).not.toContain('\x1b');
});

it.each(['SIGUSR1', 'SIGUSR2'] as const)('%s to all processes of a task is a preemption', async (signal) => {
  using place = temporaryPlace();
  const env = { ...withoutOuterNx(), SLURM_PROCID: '0', SLURM_NTASKS: '1', NODE_DEBUG: undefined };
  await using program = start(NX, ['run', 'coordinator:launch', ...endless(place)], { cwd: workspace, env });
  await program.printed(/step \d+\//);
  program.processes().forEach(({ pid }) => kill(pid, signal));
  await untilAllGone(program);
  expect(checkpointsOf(place, 'run'), program.output).toHaveLength(1);
  expect(program.output).not.toMatch(/debugger|was lost/i);
  expect(program.output).toMatch(/Resume it: +circlet launch /);
});

it('restarts a job on --hosts in its unnamed folder, and no task beside one whose log is deleted', async () => {
  using place = temporaryPlace();
  const flags = endless(place).filter((flag) => !flag.startsWith('--run-dir'));
  await using launcher = launch(place, [...flags, '--hosts=a', '--rendezvous=127.0.0.1'], {
    PATH: withLocalSsh(place),
  });
  const others = (pattern: RegExp) =>
    launcher.processes().filter(({ pid, command }) => pid !== launcher.pid && pattern.test(command));
  await launcher.logged({ event: 'training started' });
  const tasks = others(/main\.js launch/);
  rmSync(join(place.path, 'runs/ssh-logs'), { recursive: true });
  others(/ssh-relay/).forEach(({ pid }) => kill(pid));
  await launcher.logged(({ text }) => String(text).includes('is back'));
  expect(others(/main\.js launch/)).toEqual(tasks);

  tasks.forEach(({ pid }) => kill(pid));
  await launcher.logged({ event: 'training started' });
  launcher.child.kill('SIGTERM');
  expect((await launcher.ended).code, launcher.output).toBe(0);
  expect(readdirSync(join(place.path, 'runs'))).toEqual([naming('tiny'), 'latest', 'ssh-logs']);
  expect(checkpointsOf(place, 'runs/latest')).toHaveLength(1);
});

it('lets one of two jobs into a folder, keeps a suspended one there, and resumes a killed one', async () => {
  using place = temporaryPlace();
  const flags = [...endless(place), '--set=checkpoints.everySteps=2', '--coordinator-wait=0'];
  await using one = launch(place, flags);
  await using other = launch(place, flags);
  const [winner, refused] = await Promise.race([
    one.ended.then((ended) => [other, ended] as const),
    other.ended.then((ended) => [one, ended] as const),
  ]);
  expect(refused.code).toBe(2);
  await winner.logged({ event: 'checkpoint saved' });
  const resume = ['--resume=run', '--run-dir=run', '--skip-embeddings'];
  winner.child.kill('SIGSTOP');
  await using early = launch(place, resume);
  expect(await early.ended).toMatchObject({ code: 2, stderr: naming(`process ${winner.pid}`) });

  winner.processes().forEach(({ pid }) => kill(pid));
  await untilAllGone(winner);
  const settings = join(place.path, 'run/run.json');
  writeFileSync(settings, readFileSync(settings, 'utf8').replace(/(?<="codeHash": ")\w+/, 'other'));
  await using resumed = launch(place, resume);
  await resumed.logged({ event: 'training started' });
  resumed.child.kill('SIGTERM');
  const { code, stdout } = await resumed.ended;
  expect(code).toBe(0);
  expect(parseEvents(stdout)).toContainEqual(expect.objectContaining({ text: naming('other code') }));
  expect(existsSync(join(place.path, 'run/.coordinator-lock'))).toBe(false);
});
