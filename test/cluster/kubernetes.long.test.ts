import { spawnSync } from 'node:child_process';
import { chmodSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { until } from '../e2e/support/deadline.ts';
import { type Place, temporaryPlace } from '../e2e/support/place.ts';
import { entries, type RunningProgram } from '../e2e/support/program.ts';
import { RULES } from '../e2e/support/prometheus.ts';
import { ENDLESS } from '../e2e/support/recipe.ts';
import { statusOf } from '../e2e/support/status.ts';
import { expectProven, expectSavedOnStop, trainsAgain } from './support/attempts.ts';
import { manifests, type Pod, runPod, startKubernetes } from './support/kubernetes.ts';
import { type Node, shellOn, twoNodes, whyNot } from './support/nodes.ts';

const PROGRAMS = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kubectl'];

type StartedPod = Pod & { readonly program: RunningProgram };

it('trains without root through a lost pod and a drain, and completes the Job at a stop and beside a late pod', async ({
  skip,
}) => {
  const reason = whyNot(...PROGRAMS, 'setpriv', 'prometheus', 'promtool');
  skip(reason !== '', reason);
  const isReadable = spawnSync('setpriv', ['--reuid=1000', process.execPath, '--check', entries.circlet]).status === 0;
  skip(!isReadable, 'the user of the pods may not read Node.js or this checkout');
  using place = temporaryPlace();
  chmodSync(place.path, 0o755);
  await using nodes = await twoNodes(place, ['circlet-0.circlet', 'circlet-1.circlet']);
  const { a, b } = nodes;
  await a.run([
    'sh',
    '-c',
    `mkdir circlet-data && cp -r images circlet-data && cp ${place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS })} circlet-data/recipe.yaml`,
  ]);
  const cluster = await startKubernetes(place, a);
  const { kubectl, secret } = cluster;
  const folder = 'circlet-runs/circlet';
  const start = async (count: number, ...more: string[]): Promise<[StartedPod, StartedPod]> => {
    const started: StartedPod[] = [];
    for (const pod of await cluster.newPods(count)) {
      const index = Number(pod.spec.hostname.at(-1));
      await cluster.schedule(pod, `node-${index}`);
      const flags = ['--device=cpu', '--min-dwell=0', '--skip-embeddings', ...more];
      started.push({ ...pod, program: await runPod(place, index === 0 ? a : b, pod, secret, flags) });
    }
    return started as [StartedPod, StartedPod];
  };
  /** Waits for a pod's command, and reports its exit code to Kubernetes. A killed container has 137. */
  const exitOf = async (pod: StartedPod): Promise<number> => {
    const code = (await pod.program.ended).code ?? 137;
    await cluster.reportExit(pod, code);
    return code;
  };
  const kill = (pod: StartedPod): Promise<number> => {
    pod.program.child.kill('SIGKILL');
    return exitOf(pod);
  };
  const terminate = async (pod: StartedPod): Promise<number> => {
    await cluster.untilTerminating(pod);
    pod.program.child.kill('SIGTERM');
    return await exitOf(pod);
  };

  await cluster.applyJob();
  const [first, lost] = await start(2);
  expect(await trainsAgain(place, folder, 1, first.program, lost.program)).toMatchObject({ workers: 2 });
  expect(statSync(join(place.path, folder, 'run.json')).uid).toBe(1000);
  const untilTrue = startPrometheus(place, b);
  for (const host of ['circlet-0', 'circlet-1'])
    await untilTrue(`count(process_cpu_seconds_total{job="circlet-workers", host="${host}"}) == 1`);

  // The others train on without a pod that dies, and its replacement joins them.
  await kill(lost);
  expect(await trainsAgain(place, folder, 2, first.program)).toMatchObject({ workers: 1 });
  const [evicted] = await start(1);
  expect(await trainsAgain(place, folder, 3, first.program, evicted.program)).toMatchObject({ workers: 2 });

  // After a drain, the new pods stay Pending until the alert has fired.
  const [, ...codes] = await Promise.all([
    kubectl('drain', 'node-1', '--delete-emptydir-data'),
    terminate(evicted),
    exitOf(first),
  ]);
  expect(codes).toEqual([75, 75]);
  expectSavedOnStop(place, folder, 1);
  const output = first.program.output + evicted.program.output;
  expect(Object.values(secret).filter((value) => output.includes(value))).toEqual([]);
  await untilTrue('ALERTS{alertname="CircletRunEvicted", alertstate="firing", severity="critical"}');
  expect(await statusOf(shellOn(a), folder)).toMatchObject({ state: 'waiting', detail: naming('evicted') });
  const resumed = await start(2);
  // Only the killed pod counts as a failure.
  expect(await kubectl('get', 'job/circlet', '-o=jsonpath={.status.failed}')).toBe('1');
  await trainsAgain(place, folder, 4, ...resumed.map(({ program }) => program));

  expect(await shellOn(a)(['stop', folder, '--timeout=300'])).toMatchObject({ code: 0, stdout: naming('is saved') });
  expect(await Promise.all(resumed.map(exitOf))).toEqual([0, 0]);
  expect(await cluster.outcome()).toBe('Complete');
  await untilTrue('circlet:run_state{state="stopped"} and on () absent(ALERTS{alertname="CircletRunEvicted"})');

  // In a new Job, pod 0 finishes the run alone. The replacement of pod 1 then waits for it in vain.
  const steps = expectSavedOnStop(place, folder, 2) + 200;
  await cluster.applyJob();
  const [last, absent] = await start(2, `--steps=${steps}`);
  await trainsAgain(place, folder, 5);
  absent.program.child.kill('SIGKILL');
  await cluster.reportExit(absent, 137);
  await last.program.ended;
  const [late] = await start(1, `--steps=${steps}`);
  await late.program.printed(/Still waiting/);
  expect([await exitOf(last), await terminate(late)]).toEqual([0, 75]);
  expect(await cluster.outcome()).toBe('Complete');
  expect((await expectProven(place, folder, steps)).slice(0, 5)).toEqual([2, 1, 2, 2, 2]);
}, 1_200_000);

it('restarts many pods promptly, replaces that of a dead node only when told, and fails at a wrong command', async ({
  skip,
}) => {
  const reason = whyNot(...PROGRAMS);
  skip(reason !== '', reason);
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  const cluster = await startKubernetes(place, nodes.a);
  const { kubectl } = cluster;
  await cluster.applyJob(14);

  // One failure of the coordinator ends all pods. Counted together, they would fail the Job, or wait for ten minutes.
  for (const pod of await cluster.newPods(14)) await cluster.reportExit(pod, 1);
  const [stuck, other] = (await cluster.newPods(14)) as [Pod, Pod];

  // No kubelet confirms the deletion of a pod on a dead node.
  await cluster.schedule(stuck, 'node-0');
  await kubectl('delete', `pod/${stuck.metadata.name}`, '--wait=false');
  const terminating = () => kubectl('get', 'job/circlet', '-o=jsonpath={.status.terminating} {.status.active}');
  await until('the Job to wait for the pod', terminating, (counts) => counts === '1 13', 1_000);
  await kubectl('taint', 'node', 'node-0', 'node.kubernetes.io/out-of-service=nodeshutdown:NoExecute');
  await cluster.newPods(14);

  await cluster.reportExit(other, 2);
  expect(await cluster.outcome()).toBe('Failed');
}, 900_000);

/** Starts Prometheus with the shipped configuration and delays of seconds. The result waits until a query has samples. */
function startPrometheus(place: Place, node: Node): (query: string) => Promise<unknown> {
  const config = readFileSync(join(manifests, 'prometheus.yml'), 'utf8');
  writeFileSync(join(place.path, 'rules.yml'), RULES.replaceAll(/for: \d+m/g, 'for: 2s'));
  writeFileSync(
    join(place.path, 'prometheus.yml'),
    config.replace('rules/circlet.yml', 'rules.yml').replaceAll('15s', '3s'),
  );
  node.start([
    'prometheus',
    '--config.file=prometheus.yml',
    '--storage.tsdb.path=/run/prometheus',
    '--web.listen-address=127.0.0.1:9090',
  ]);
  return (query) =>
    until(
      query,
      () => node.run(['promtool', 'query', 'instant', 'http://127.0.0.1:9090', query]).catch(() => ''),
      (answer) => answer.includes('=>'),
      2_000,
    );
}
