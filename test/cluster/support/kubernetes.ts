import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { chmodSync, chownSync, mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { locateRuntime } from '@circlet/tensorflow';
import { expect } from 'vitest';
import { until } from '../../e2e/support/deadline.ts';
import type { Place } from '../../e2e/support/place.ts';
import { type RunningProgram, workspace } from '../../e2e/support/program.ts';
import type { Node } from './nodes.ts';

// A real API server and Job controller make the pods. There is no container engine, so the test does the kubelet's part.

export const manifests = join(workspace, 'tools/deploy/kubernetes');

export interface Pod {
  readonly metadata: {
    readonly name: string;
    readonly labels: Strings;
    readonly annotations: Strings;
    readonly deletionTimestamp?: string;
  };
  readonly status: { readonly phase: string };
  readonly spec: {
    readonly hostname: string;
    readonly subdomain: string;
    readonly securityContext: { readonly runAsUser: number; readonly runAsGroup: number; readonly fsGroup: number };
    readonly containers: readonly [{ command: string[]; args: string[]; env: Variable[]; volumeMounts: Mount[] }];
    readonly volumes: readonly Volume[];
  };
}
type Strings = Readonly<Record<string, string>>;
type Mount = { readonly name: string; readonly mountPath: string; readonly readOnly?: boolean };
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
  const controllers = ['--controllers=job,serviceaccount,podgc', '--leader-elect=false', '--secure-port=0'];
  node.start(['kube-controller-manager', `--kubeconfig=${file('kubeconfig')}`, ...controllers]);
  return kubectl;
}

/** Lays out a Secret as the kubelet does: root's files in a dated folder, behind two links, and readable by `fsGroup`. */
function projectSecret(
  folder: string,
  { defaultMode, items }: NonNullable<Volume['secret']>,
  secret: Strings,
  fsGroup: number,
): void {
  const version = '..2024_05_06_07_08_09.1234567890';
  mkdirSync(join(folder, version));
  symlinkSync(version, join(folder, '..data'));
  for (const { key, path } of items) {
    writeFileSync(join(folder, version, path), secret[key] ?? '', { mode: defaultMode | 0o440 });
    chownSync(join(folder, version, path), 0, fsGroup);
    symlinkSync(join('..data', path), join(folder, path));
  }
}

/** Mounts a pod's volumes in a node, and starts its command there as its user, with its environment. */
export async function runPod(
  place: Place,
  node: Node,
  { metadata, spec }: Pod,
  secret: Strings,
  more: string[],
): Promise<RunningProgram> {
  const [{ command, args, env, volumeMounts }] = spec.containers;
  expect(`${spec.hostname}.${spec.subdomain}`).toBe(node.name);
  const mount = (source: string, target: string, mode: string): Promise<string> =>
    node.run(['sh', '-c', 'mkdir -p "$1" && mount --bind -o "$2" "$0" "$1"', source, target, mode]);
  const { runAsUser, runAsGroup, fsGroup } = spec.securityContext;
  for (const { name, mountPath, readOnly = false } of volumeMounts) {
    const volume = spec.volumes.find((other) => other.name === name);
    if (volume?.persistentVolumeClaim === undefined && volume?.secret === undefined) continue;
    const claim = volume.persistentVolumeClaim?.claimName;
    const source = claim === undefined ? mkdtempSync(join(place.path, 'volume-')) : join(place.path, claim);
    mkdirSync(source, { recursive: true });
    if (volume.secret !== undefined) projectSecret(source, volume.secret, secret, fsGroup);
    chownSync(source, 0, fsGroup);
    chmodSync(source, readOnly ? 0o2755 : 0o2775);
    await mount(source, mountPath, readOnly ? 'ro' : 'rw');
  }
  // The image has TensorFlow, and a home folder for any user.
  await mount(locateRuntime(undefined, { forCpu: true }).directory, '/mnt/tensorflow', 'ro');
  const image = { CIRCLET_TENSORFLOW_DIR: '/mnt/tensorflow', HOME: '/dev/shm', XDG_CACHE_HOME: '/dev/shm/cache' };
  const valueOf = ({ valueFrom: { secretKeyRef, fieldRef } }: Variable): string | undefined => {
    const [, kind, key = ''] = /^metadata\.(labels|annotations)\['(.+)'\]$/.exec(fieldRef?.fieldPath ?? '') ?? [];
    return secretKeyRef === undefined ? metadata[kind as 'labels'][key] : secret[secretKeyRef.key];
  };
  const variables = Object.fromEntries(env.map((variable) => [variable.name, valueOf(variable)]));
  const asUser = ['setpriv', `--reuid=${runAsUser}`, `--regid=${runAsGroup}`, `--groups=${fsGroup}`, '--no-new-privs'];
  return node.start([...asUser, ...command, ...args, ...more], { ...image, ...variables, HOSTNAME: spec.hostname });
}

/** A control plane with the shipped Secret, and the nodes `node-0` and `node-1`. */
export interface Kubernetes {
  readonly kubectl: Kubectl;
  readonly secret: Strings;
  /** Applies the shipped Job with this many pods, in place of any earlier one. */
  applyJob(numPods?: number): Promise<void>;
  /** Waits until this many pods behind the Service have not started, and returns them by index. */
  newPods(count: number): Promise<Pod[]>;
  /** Does the scheduler's part, and reports the pod as running. */
  schedule(pod: Pod, node: string): Promise<void>;
  untilTerminating(pod: Pod): Promise<void>;
  /** Reports the exit of a pod's container. As the kubelet does, it then removes a pod that is being deleted. */
  reportExit(pod: Pod, exitCode: number): Promise<void>;
  /** Waits until the Job has ended, and returns `Complete` or `Failed`. */
  outcome(): Promise<string>;
}

export async function startKubernetes(place: Place, node: Node): Promise<Kubernetes> {
  const kubectl = await startControlPlane(place, node);
  const get = async <T>(...args: string[]): Promise<T> => JSON.parse(await kubectl('get', ...args, '-o=json')) as T;
  const create = (text: string, verb = 'create'): Promise<string> => {
    writeFileSync(join(place.path, 'object.yaml'), text);
    return kubectl(verb, '--validate=strict', '-f', 'object.yaml');
  };
  const patchStatus = ({ metadata }: Pod, status: object): Promise<string> =>
    kubectl(
      'patch',
      `pod/${metadata.name}`,
      '--subresource=status',
      '--type=merge',
      `--patch=${JSON.stringify({ status })}`,
    );
  const isTerminating = async ({ metadata }: Pod): Promise<boolean> =>
    (await kubectl(
      'get',
      `pod/${metadata.name}`,
      '--ignore-not-found',
      '-o=jsonpath={.metadata.deletionTimestamp}',
    )) !== '';

  // The API server then refuses any pod that could become root.
  await kubectl('label', 'namespace/default', 'pod-security.kubernetes.io/enforce=restricted');
  const secrets = readFileSync(join(manifests, 'secret.yaml'), 'utf8');
  const nodes = [0, 1].map((index) => `{ apiVersion: v1, kind: Node, metadata: { name: node-${index} } }`);
  await create(
    [secrets.replaceAll('CHANGE-ME', () => `s${randomBytes(32).toString('hex')}`), ...nodes].join('\n---\n'),
  );
  const { data } = await get<{ data: Strings }>('secret/circlet');
  return {
    kubectl,
    secret: Object.fromEntries(Object.entries(data).map(([key, value]) => [key, atob(value)])),
    async applyJob(numPods = 2) {
      await kubectl('delete', 'jobs,pods', '--all', '--force');
      const job = readFileSync(join(manifests, 'job.yaml'), 'utf8');
      await create(job.replaceAll(/(completions: |parallelism: |--nodes=)2/g, `$1${numPods}`), 'apply');
    },
    async newPods(count) {
      const { spec } = await get<{ spec: { selector: Strings } }>('service/circlet');
      const selector = Object.entries(spec.selector).map((pair) => pair.join('='));
      const pending = () =>
        get<{ items: Pod[] }>('pods', `-l=${selector.join()}`, '--field-selector=status.phase=Pending');
      const { items } = await until(`${count} new pods`, pending, ({ items }) => items.length === count, 2_000);
      return items.sort((x, y) => x.spec.hostname.localeCompare(y.spec.hostname));
    },
    async schedule(pod, name) {
      await create(
        JSON.stringify({ apiVersion: 'v1', kind: 'Binding', metadata: { name: pod.metadata.name }, target: { name } }),
      );
      await patchStatus(pod, { phase: 'Running' });
    },
    untilTerminating: async (pod) => void (await until('a deletion', () => isTerminating(pod), Boolean, 1_000)),
    async reportExit(pod, exitCode) {
      const container = {
        name: 'circlet',
        image: '',
        imageID: '',
        ready: false,
        restartCount: 0,
        state: { terminated: { exitCode, finishedAt: new Date().toISOString() } },
      };
      await patchStatus(pod, { phase: exitCode === 0 ? 'Succeeded' : 'Failed', containerStatuses: [container] });
      if (await isTerminating(pod))
        await kubectl('delete', `pod/${pod.metadata.name}`, '--force', '--wait=false', '--ignore-not-found');
    },
    async outcome() {
      const conditions = () => kubectl('get', 'job/circlet', '-o=jsonpath={.status.conditions[*].type}');
      const ENDED = /Complete|Failed/;
      return ENDED.exec(await until('the Job to end', conditions, (text) => ENDED.test(text), 1_000))?.[0] ?? '';
    },
  };
}
