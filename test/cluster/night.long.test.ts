import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { until } from '../e2e/support/deadline.ts';
import type { RunEvent } from '../e2e/support/events.ts';
import { withoutOuterNx } from '../e2e/support/nx.ts';
import { temporaryPlace } from '../e2e/support/place.ts';
import { kill, workspace } from '../e2e/support/program.ts';
import { prometheusArguments, RULES } from '../e2e/support/prometheus.ts';
import { beginsWith, expectProven } from './support/attempts.ts';
import { type Node, twoNodes, untilIdle, whyNot } from './support/nodes.ts';
import { startSshd } from './support/sshd.ts';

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

it('survives a cut connection, a long outage, and the deaths of a task, the coordinator and the launcher', async ({
  skip,
}) => {
  const reason = whyNot('sshd', 'ssh', 'ssh-keygen', 'prometheus', 'promtool');
  skip(reason !== '', reason);
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  const { a, b } = nodes;
  await startSshd(place, nodes);
  // The shipped rules, with their windows and delays in seconds instead of minutes.
  const rules = RULES.replaceAll(/for: \d+m/g, 'for: 2s').replaceAll(/\[\d+[mh]\]/g, '[15s]');
  await a.start(['prometheus', ...prometheusArguments(place, 9464, '127.0.0.1:9090', rules)]).printed(/ready to rec/);
  const untilTrue = (query: string) =>
    until(
      query,
      () => a.run(['promtool', 'query', 'instant', 'http://127.0.0.1:9090', query]),
      (answer) => answer.includes('=>'),
      1_000,
    );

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
  const withArguments = (node: Node) => node.processes(/bin\/circlet\.js launch/);
  const isTask = ({ pid }: { pid: number }) => readFileSync(`/proc/${pid}/environ`, 'utf8').includes('_SSH_TASK');
  const tasksOn = (node: Node) =>
    withArguments(node)
      .filter(isTask)
      .map(({ pid }) => pid);
  await launcher.logged(beginsWith(2));
  const firstTasks = [tasksOn(a), tasksOn(b)];

  a.processes(/^\S*ssh -F .* host[ab] /).forEach(({ pid }) => kill(pid));
  await said(/connection to host. is back/);
  await said(/connection to host. is back/);
  expect([tasksOn(a), tasksOn(b)]).toEqual(firstTasks);

  await b.run(['ip', 'link', 'set', 'eth0', 'down']);
  await said(/connection to hostb is lost/);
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

  tasksOn(b).forEach((pid) => kill(pid));
  await said(/Task 1 on hostb was killed/);
  await launcher.logged(beginsWith(2));
  expect(tasksOn(a)).toEqual(firstTasks[0]);

  await launcher.logged({ event: 'checkpoint saved' });
  const launchers = withArguments(a).filter((process) => !isTask(process));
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
  rmSync(brakeFile);
  await untilIdle(nodes);
  expect((await expectProven(place, folder, STEPS)).at(-1)).toBe(2);
  expect([a, b].flatMap((node) => node.processes(/^\S*ssh -F/))).toEqual([]);
  await untilTrue('circlet:run_state{run="night", state="complete"} and on () absent(ALERTS)');
  const logs = place.files().filter((name) => /ssh-logs\/.+\/./.test(name));
  expect(logs.length).toBeGreaterThan(4);
  for (const name of logs) expect(readFileSync(join(place.path, name), 'utf8')).not.toMatch(/[\da-f]{64}/);
}, 900_000);
