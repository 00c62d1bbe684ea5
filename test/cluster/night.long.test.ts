import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { until } from '../e2e/support/deadline.ts';
import type { RunEvent } from '../e2e/support/events.ts';
import { withoutOuterNx } from '../e2e/support/nx.ts';
import { type Place, temporaryPlace } from '../e2e/support/place.ts';
import { kill, workspace } from '../e2e/support/program.ts';
import { prometheusArguments, RULES } from '../e2e/support/prometheus.ts';
import { ENDLESS } from '../e2e/support/recipe.ts';
import { statusOf, untilStatus } from '../e2e/support/status.ts';
import { beginsWith, expectProven, expectSavedOnStop, firstStepOf } from './support/attempts.ts';
import { type Node, shellOn, twoNodes, untilIdle, whyNot } from './support/nodes.ts';
import { environmentOf, startSshd } from './support/sshd.ts';

const STEPS = 600;

/** While the file exists, a step takes over a second, so that the run cannot finish before all faults are over. */
const brake = (file: string): string => `import { existsSync } from 'node:fs';
import { defineTransform } from 'circlet';
export default defineTransform({
  name: 'brake',
  apply() {
    if (existsSync(${JSON.stringify(file)})) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
  },
});`;

/** Starts Prometheus in a node, and returns a function that waits until a query has a result. */
async function watchFrom(node: Node, place: Place): Promise<(query: string) => Promise<unknown>> {
  // The shipped rules, with their windows and delays in seconds instead of minutes.
  const rules = RULES.replaceAll(/for: \d+m/g, 'for: 2s').replaceAll(/\[\d+[mh]\]/g, '[15s]');
  await node
    .start(['prometheus', ...prometheusArguments(place, 9464, '127.0.0.1:9090', rules)])
    .printed(/ready to rec/);
  return (query) =>
    until(
      query,
      () => node.run(['promtool', 'query', 'instant', 'http://127.0.0.1:9090', query]),
      (answer) => answer.includes('=>'),
      1_000,
    );
}

function tasksOn(node: Node): number[] {
  return node
    .processes(/(?:circlet|main)\.js launch/)
    .map(({ pid }) => pid)
    .filter((pid) => environmentOf(pid).includes('_SSH_TASK'));
}

it('survives a cut connection, a long outage, and the deaths of a task, the coordinator and the launcher', async ({
  skip,
}) => {
  const reason = whyNot('sshd', 'ssh', 'ssh-keygen', 'prometheus', 'promtool');
  skip(reason !== '', reason);
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  const { a, b } = nodes;
  const ssh = await startSshd(place, nodes);
  const untilTrue = await watchFrom(a, place);
  // Behind this shared connection, ssh itself does not notice that hostb is cut off.
  await a.run(['sh', '-c', 'ssh -M -N -f hostb >/dev/null 2>&1']);
  const clientsOn = (node: Node) => node.processes(/^\S*ssh -F .* ssh-relay/);

  const [brakeFile, plugin] = [join(place.path, 'brake'), join(place.path, 'brake.mjs')];
  writeFileSync(brakeFile, '');
  writeFileSync(plugin, brake(brakeFile));
  const folder = 'disk-0/night';
  const flags = [
    ...[`--recipe=${place.recipe({ steps: STEPS, checkpointEvery: 10 })}`, '--set=data.transforms=[{ kind: brake }]'],
    ...[`--plugin=${plugin}`, `--runs=${place.path}/runs`, `--run-dir=${place.path}/runs/night`, '--hosts=hosta,hostb'],
    ...['--metrics-port=9464', '--log-format=json', '--skip-embeddings', '--threads=1', '--max-failures=0'],
    ...['--heartbeat-timeout=20', '--coordinator-wait=10', '--min-dwell=0'],
  ];
  const inClone = ['sh', '-c', 'cd "$0" && exec npx nx run coordinator:launch "$@"', workspace, ...flags];
  const launcher = a.start(inClone, withoutOuterNx());
  const said = (pattern: RegExp) => launcher.logged(({ text }: RunEvent) => pattern.test(String(text)));
  await launcher.logged(beginsWith(2));
  const firstTasks = [tasksOn(a), tasksOn(b)];

  clientsOn(a).forEach(({ pid }) => kill(pid));
  await said(/connection to host. is back/);
  await said(/connection to host. is back/);
  expect([tasksOn(a), tasksOn(b)]).toEqual(firstTasks);

  await b.run(['ip', 'link', 'set', 'eth0', 'down']);
  await said(/connection to hostb is lost \(the host does not answer/);
  await untilTrue(
    'ALERTS{alertname="CircletWorkersMissing"} and on () circlet_host_workers_missing{host="hostb"} == 1',
  );
  await until(
    'the task without a coordinator to exit',
    () => tasksOn(b),
    ({ length }) => length === 0,
    1_000,
  );
  expect(launcher.output).not.toContain('Restarting');
  await b.run(['ip', 'link', 'set', 'eth0', 'up']);
  await said(/Task 1 on hostb exited with code 75/);
  await launcher.logged(beginsWith(2));

  // The further repairs need no login.
  ssh.allowLogins(false);
  tasksOn(b).forEach((pid) => kill(pid));
  await said(/Task 1 on hostb was killed/);
  await launcher.logged(beginsWith(2));
  expect(tasksOn(a)).toEqual(firstTasks[0]);

  await launcher.logged({ event: 'checkpoint saved' });
  const launchers = a.processes(/bin\/circlet\.js launch/).filter(({ pid }) => !tasksOn(a).includes(pid));
  expect(launchers).toHaveLength(1);
  // The launcher sleeps meanwhile, as on a closed laptop, or it could be faster than the alert.
  launchers.forEach(({ pid }) => kill(pid, 'SIGSTOP'));
  tasksOn(a).forEach((pid) => kill(pid));
  await untilTrue('ALERTS{alertname="CircletRunDied", alertstate="firing", host="hosta"}');
  launchers.forEach(({ pid }) => kill(pid, 'SIGCONT'));
  await said(/Restarting the job/);
  await launcher.logged(beginsWith(2));

  launchers.forEach(({ pid }) => kill(pid));
  await launcher.ended;
  await untilTrue('ALERTS{alertname="CircletLauncherGone", alertstate="firing"}');
  expect(await statusOf(shellOn(a), 'night')).toMatchObject({ state: 'training', detail: naming('nothing restarts') });
  rmSync(brakeFile);
  // On a busy machine, the remaining steps take longer than one wait may.
  await until(
    'half of the steps',
    () => place.events(folder).at(-1)?.['step'],
    (step) => Number(step) > STEPS / 2 || tasksOn(a).length === 0,
  );
  await untilIdle(nodes);
  expect((await expectProven(place, folder, STEPS)).at(-1)).toBe(2);
  expect([a, b].flatMap(clientsOn)).toEqual([]);
  await untilTrue('circlet:run_state{run="night", state="complete"} and on () absent(ALERTS)');
  const logs = place.files().filter((name) => /ssh-logs\/.+\/./.test(name));
  expect(logs.length).toBeGreaterThan(4);
  for (const name of logs) expect(readFileSync(join(place.path, name), 'utf8')).not.toMatch(/[\da-f]{64}/);
}, 900_000);

it.for([
  ['replicated', false],
  ['sharded', true],
] as const)(
  'trains through an orderly reboot of each host, with a %s head',
  { timeout: 900_000 },
  async ([, isSharded], { skip }) => {
    const reason = whyNot('sshd', 'ssh', 'ssh-keygen', 'prometheus', 'promtool');
    skip(reason !== '', reason);
    using place = temporaryPlace();
    await using nodes = await twoNodes(place);
    const { a, b } = nodes;
    const ssh = await startSshd(place, nodes);
    const untilTrue = await watchFrom(a, place);
    // Each checkpoint of this run is one that a shutdown or a stop has written.
    const losses = '[{ kind: class-circle, gamma: 32, margin: 0.25 }]';
    const recipe = place.recipe({
      steps: ENDLESS,
      checkpointEvery: ENDLESS,
      losses,
      more: `head: { sharded: ${isSharded} }`,
    });
    const flags = [
      `--recipe=${recipe}`,
      '--run-dir=runs/night',
      '--log-format=json',
      '--skip-embeddings',
      '--threads=1',
    ];
    const folder = 'disk-0/night';
    // No shutdown ends the launcher, which stands for a third machine.
    const launcher = a.start([
      'circlet',
      'launch',
      ...flags,
      '--hosts=hosta,hostb',
      '--metrics-port=9464',
      '--min-dwell=0',
      '--worker-wait=900',
    ]);
    const trainsWith = async (workers: number): Promise<void> => {
      await launcher.logged(beginsWith(workers));
      await launcher.logged({ event: 'step' });
      await untilTrue('circlet:run_state{state="training"}');
    };
    let numEnds = 0;
    const restartsAfterReboot = async (node: Node, whileBack?: () => Promise<void>): Promise<void> => {
      await ssh.shutDown(node);
      await untilTrue('ALERTS{alertname="CircletRunPreempted", alertstate="firing", severity="critical"}');
      await untilStatus(shellOn(a), 'runs/night', 'waiting', ({ detail }) => detail.includes(`reach ${node.name}`));
      const steps = expectSavedOnStop(place, folder, ++numEnds);
      await Promise.all([whileBack?.(), ssh.boot(node)]);
      await trainsWith(2);
      expect(firstStepOf(place, folder)).toBe(steps);
    };
    await trainsWith(2);

    await ssh.shutDown(b);
    await trainsWith(1);
    await untilTrue(
      'ALERTS{alertname="CircletWorkersMissing"} and on () circlet_host_workers_missing{host="hostb"} == 1',
    );
    await ssh.boot(b);
    await trainsWith(2);

    // The host is back before its data is mounted.
    await restartsAfterReboot(a, async () => {
      renameSync(place.data, `${place.data}-unmounted`);
      await launcher.logged(({ text }) => /exited with code 1.*is missing now.*restarts/s.test(String(text)));
      renameSync(`${place.data}-unmounted`, place.data);
    });
    expect(place.events(folder).filter(({ event }) => /lost|abandoned/.test(event))).toEqual([]);

    expect(await shellOn(a)(['stop', 'runs/night', '--timeout=300'])).toMatchObject({
      code: 0,
      stdout: naming('is saved'),
    });
    expect((await launcher.ended).code, launcher.output).toBe(0);
    await untilTrue('circlet:run_state{state="stopped"} and on () absent(ALERTS{severity="critical"})');
    const steps = expectSavedOnStop(place, folder, numEnds + 1) + 2;
    await a.run(['circlet', 'launch', ...flags, '--resume=runs/night', '--workers=1', `--steps=${steps}`]);
    expect(await expectProven(place, folder, steps)).toEqual([2, 1, 2, 2, 1]);
  },
);
