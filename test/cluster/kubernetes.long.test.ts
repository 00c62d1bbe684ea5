import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { until } from '../e2e/support/deadline.ts';
import { type Place, temporaryPlace } from '../e2e/support/place.ts';
import { type RunningProgram, workspace } from '../e2e/support/program.ts';
import { ENDLESS } from '../e2e/support/recipe.ts';
import { expectProven, expectSavedOnStop, trainsAgain } from './support/attempts.ts';
import { type Node, pathOf, twoNodes, whyNot } from './support/nodes.ts';
import { exitCodes } from './support/tasks.ts';

// A real API server and Job controller make the pods. There is no container engine, so the test does the kubelet's part.

const manifests = join(workspace, 'tools/deploy/kubernetes');

interface Pod {
  readonly metadata: { readonly name: string; readonly labels: Strings; readonly annotations: Strings };
  readonly status: { readonly phase: string };
  readonly spec: {
    readonly hostname: string;
    readonly subdomain: string;
    readonly containers: readonly [{ command: string[]; args: string[]; env: Variable[]; volumeMounts: Mount[] }];
    readonly volumes: readonly Volume[];
  };
}
type Strings = Readonly<Record<string, string>>;
type Mount = { readonly name: string; readonly mountPath: string };
type Variable = {
  readonly name: string;
  readonly valueFrom: { secretKeyRef?: { key: string }; fieldRef?: { fieldPath: string } };
};
type Volume = {
  readonly name: string;
  readonly persistentVolumeClaim?: { readonly claimName: string };
  readonly secret?: { readonly defaultMode: number; readonly items: readonly { key: string; path: string }[] };
};
type Kubectl = (...args: string[]) => Promise<string>;

async function startControlPlane(place: Place, node: Node): Promise<Kubectl> {
  const file = (name: string): string => join(place.path, name);
  const token = randomBytes(16).toString('hex');
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  writeFileSync(file('sa.key'), privateKey.export({ type: 'pkcs1', format: 'pem' }));
  writeFileSync(file('tokens.csv'), `${token},admin,admin,system:masters\n`);
  const config = {
    ...{ apiVersion: 'v1', kind: 'Config', 'current-context': 'test' },
    clusters: [{ name: 'test', cluster: { server: 'https://127.0.0.1:6443', 'insecure-skip-tls-verify': true } }],
    users: [{ name: 'admin', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
  };
  writeFileSync(file('kubeconfig'), JSON.stringify(config));
  node.start(['etcd', '--data-dir=/run/etcd', '--log-level=error']);
  node.start([
    ...[
      'kube-apiserver',
      '--etcd-servers=http://127.0.0.1:2379',
      '--bind-address=127.0.0.1',
      `--advertise-address=${node.address}`,
    ],
    ...['--cert-dir=/run/certs', `--token-auth-file=${file('tokens.csv')}`, '--service-cluster-ip-range=10.96.0.0/24'],
    ...[
      '--service-account-issuer=test',
      `--service-account-key-file=${file('sa.key')}`,
      `--service-account-signing-key-file=${file('sa.key')}`,
    ],
  ]);
  const kubectl: Kubectl = (...args) =>
    node.run(['kubectl', `--kubeconfig=${file('kubeconfig')}`, '--cache-dir=/run/kubectl', ...args]);
  await until(
    'the API server',
    () => kubectl('get', '--raw=/readyz').catch(String),
    (answer) => answer === 'ok',
    1_000,
  );
  const controllers = ['--controllers=job,serviceaccount', '--leader-elect=false', '--secure-port=0'];
  node.start(['kube-controller-manager', `--kubeconfig=${file('kubeconfig')}`, ...controllers]);
  return kubectl;
}

/** Mounts a pod's volumes in a node, and starts its command there with its environment. */
async function runPod(
  place: Place,
  node: Node,
  { metadata, spec }: Pod,
  secret: Strings,
  more: string[],
): Promise<RunningProgram> {
  const [{ command, args, env, volumeMounts }] = spec.containers;
  expect(`${spec.hostname}.${spec.subdomain}`).toBe(node.name);
  for (const { name, mountPath } of volumeMounts) {
    const volume = spec.volumes.find((other) => other.name === name);
    const source = join(place.path, volume?.persistentVolumeClaim?.claimName ?? `volume-${name}`);
    if (volume?.persistentVolumeClaim === undefined && volume?.secret === undefined) continue;
    mkdirSync(source, { recursive: true });
    for (const { key, path } of volume.secret?.items ?? []) {
      writeFileSync(join(source, path), secret[key] ?? '', { mode: volume.secret?.defaultMode });
    }
    await node.run(['sh', '-c', 'mkdir -p "$1" && mount --bind "$0" "$1"', source, mountPath]);
  }
  const valueOf = ({ valueFrom: { secretKeyRef, fieldRef } }: Variable): string | undefined => {
    const [, kind, key = ''] = /^metadata\.(labels|annotations)\['(.+)'\]$/.exec(fieldRef?.fieldPath ?? '') ?? [];
    return secretKeyRef === undefined ? metadata[kind as 'labels'][key] : secret[secretKeyRef.key];
  };
  const variables = Object.fromEntries(env.map((variable) => [variable.name, valueOf(variable)]));
  return node.start([...command, ...args, ...more], { ...variables, HOSTNAME: spec.hostname });
}

it('has the manifests accepted, and trains in their pods through an eviction and a lost pod', async ({ skip }) => {
  const reason = whyNot('etcd', 'kube-apiserver', 'kube-controller-manager', 'kubectl');
  skip(reason !== '', reason);
  using place = temporaryPlace();
  await using nodes = await twoNodes(place, ['circlet-0.circlet', 'circlet-1.circlet']);
  const { a, b } = nodes;
  await a.run([
    'sh',
    '-c',
    `mkdir circlet-data && cp -r images circlet-data && cp ${place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS })} circlet-data/recipe.yaml`,
  ]);
  const kubectl = await startControlPlane(place, a);
  const filled = readFileSync(join(manifests, 'secret.yaml'), 'utf8').replaceAll(
    'CHANGE-ME',
    () => `s${randomBytes(32).toString('hex')}`,
  );
  writeFileSync(join(place.path, 'secret.yaml'), filled);
  await kubectl('apply', '--validate=strict', '-f', 'secret.yaml', '-f', join(manifests, 'job.yaml'));
  const { data } = JSON.parse(await kubectl('get', 'secret/circlet', '-o=json')) as { data: Strings };
  const secret = Object.fromEntries(Object.entries(data).map(([key, value]) => [key, atob(value)]));
  const podsOfService = async (): Promise<Pod[]> => {
    const service = JSON.parse(await kubectl('get', 'service/circlet', '-o=json')) as { spec: { selector: Strings } };
    const selector = Object.entries(service.spec.selector).map((pair) => pair.join('='));
    const { items } = JSON.parse(await kubectl('get', 'pods', `-l=${selector.join()}`, '-o=json')) as { items: Pod[] };
    return items
      .filter(({ status }) => status.phase === 'Pending')
      .sort((x, y) => x.spec.hostname.localeCompare(y.spec.hostname));
  };
  const newPods = async (): Promise<[Pod, Pod]> =>
    (await until('two new pods', podsOfService, ({ length }) => length === 2, 1_000)) as [Pod, Pod];
  const folder = 'circlet-runs/circlet';
  const flags = ['--device=cpu', '--min-dwell=0', '--skip-embeddings'];

  const pods = await newPods();
  const lost = await runPod(place, b, pods[1], secret, flags);
  const first = await runPod(place, a, pods[0], secret, flags);
  expect(await trainsAgain(place, folder, 1, first, lost)).toMatchObject({ workers: 2 });
  if (pathOf('prometheus') !== undefined) await expectScraped(b);

  // The others train on without a pod that dies, and its replacement joins them.
  lost.child.kill('SIGKILL');
  expect(await trainsAgain(place, folder, 2, first)).toMatchObject({ workers: 1 });
  const evicted = await runPod(place, b, pods[1], secret, flags);
  expect(await trainsAgain(place, folder, 3, first, evicted)).toMatchObject({ workers: 2 });

  evicted.child.kill('SIGTERM');
  const codes = await exitCodes([first, evicted]);
  expect(codes).toEqual([75, 75]);
  const steps = expectSavedOnStop(place, folder, 1) + 2;
  expect(Object.values(secret).filter((value) => (first.output + evicted.output).includes(value))).toEqual([]);
  for (const [index, { metadata }] of pods.entries()) {
    const container = {
      name: 'circlet',
      image: '',
      imageID: '',
      ready: false,
      restartCount: 0,
      state: { terminated: { exitCode: codes[index] } },
    };
    const patch = JSON.stringify({ status: { phase: 'Failed', containerStatuses: [container] } });
    await kubectl('patch', `pod/${metadata.name}`, '--subresource=status', '--type=merge', `--patch=${patch}`);
  }

  const replacements = await newPods();
  expect(await kubectl('get', 'job/circlet', '-o=jsonpath={.status.failed}')).toBe('');
  const resumed = await Promise.all(
    [a, b].map((node, index) =>
      runPod(place, node, replacements[index] as Pod, secret, [...flags, `--steps=${steps}`]),
    ),
  );
  expect(await exitCodes(resumed), resumed[0]?.output).toEqual([0, 0]);
  expect(await expectProven(place, folder, steps)).toEqual([2, 1, 2, 2]);
});

/** Runs Prometheus with the shipped configuration until it has the metrics of both workers. */
async function expectScraped(node: Node): Promise<void> {
  const flags = [
    `--config.file=${join(manifests, 'prometheus.yml')}`,
    '--storage.tsdb.path=/run/prometheus',
    '--web.listen-address=127.0.0.1:9090',
  ];
  await using _prometheus = node.start(['prometheus', ...flags]);
  const query = [
    'promtool',
    'query',
    'instant',
    'http://127.0.0.1:9090',
    'count by (host) (process_cpu_seconds_total{job="circlet-workers"})',
  ];
  const hasBoth = (answer: string): boolean =>
    ['circlet-0', 'circlet-1'].every((host) => answer.includes(`{host="${host}"} => 1 `));
  await until('the metrics of both workers', () => node.run(query).catch(String), hasBoth, 2_000);
}
