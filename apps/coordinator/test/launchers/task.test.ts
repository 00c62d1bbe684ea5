import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { usageError } from '@circlet/testing/matchers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { allocatedCores } from '../../src/cluster/settings/defaults.ts';
import { idleNodesWarning, parseRendezvous, resolveTask } from '../../src/cluster/launchers/task.ts';

const batch = {
  SLURM_JOB_ID: '7',
  SLURM_PROCID: '0',
  SLURM_NTASKS: '8',
  SLURM_JOB_NUM_NODES: '4',
  SLURM_JOB_NODELIST: 'n[1-4]',
};
const step = {
  ...batch,
  SLURM_STEP_ID: '0',
  SLURM_PROCID: '1',
  SLURM_STEP_NUM_TASKS: '2',
  SLURM_STEP_NODELIST: 'n[3-4]',
};
const mpi = { OMPI_COMM_WORLD_RANK: '3', OMPI_COMM_WORLD_SIZE: '4', OMPI_COMM_WORLD_LOCAL_SIZE: '2' };
const torchrun = { RANK: '5', WORLD_SIZE: '8', LOCAL_WORLD_SIZE: '4', MASTER_ADDR: 'head', MASTER_PORT: '29500' };
const pod = { JOB_COMPLETION_INDEX: '1', HOSTNAME: 'train-1' };
const skyPilot = { SKYPILOT_NODE_RANK: '1', SKYPILOT_NODE_IPS: '10.0.0.9\n10.0.0.2\n10.0.0.3' };
const sageMaker = { SM_HOSTS: '["algo-1","algo-2"]', SM_CURRENT_HOST: 'algo-2' };
const elastic = { PET_NNODES: '2:4', PET_RDZV_ENDPOINT: 'etcd:2379', HOSTNAME: 'job-worker-3' };
const hostNetwork = {
  ...elastic,
  PET_RDZV_ENDPOINT: 'job-worker-0:23456',
  HOSTNAME: 'gpu-7',
  KUBERNETES_SERVICE_HOST: '10.96.0.1',
};

function vertex(type: string, index: number): NodeJS.ProcessEnv {
  const cluster = { workerpool0: ['main:2222'], workerpool1: ['w0:2222', 'w1:2222'], workerpool2: ['reducer:2222'] };
  return { CLUSTER_SPEC: JSON.stringify({ cluster, environment: 'cloud', task: { type, index } }) };
}

function temporaryFile(name: string, text: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-task-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

const warningOf = (environment: NodeJS.ProcessEnv) => idleNodesWarning(environment, resolveTask(environment, {}));

describe('the task of a process', () => {
  it.each([
    ['a step that is smaller than its allocation', step, {}, [1, 2, 'n3']],
    ['a batch script', batch, {}, [0, 1, '127.0.0.1']],
    ["salloc's shell", { ...batch, SLURM_STEP_ID: '4294967290' }, {}, [0, 1, '127.0.0.1']],
    ['a step on one node', { ...step, SLURM_STEP_NUM_NODES: '1' }, {}, [1, 2, '127.0.0.1']],
    [
      "a script that exports PyTorch's variables",
      { ...step, MASTER_ADDR: 'n3-ib', WORLD_SIZE: '16' },
      {},
      [1, 2, 'n3-ib'],
    ],
    ['mpirun inside Slurm', { ...step, ...mpi }, {}, [3, 4, 'n1']],
    ['mpirun alone', { ...mpi, OMPI_MCA_orte_hnp_uri: '1.0;tcp://10.0.0.1,172.17.0.1:4000' }, {}, [3, 4, '10.0.0.1']],
    ['torchrun inside Slurm', { ...step, ...torchrun }, {}, [5, 8, 'head']],
    ['a pod', pod, { nodes: 2, rendezvous: 'train-0.train' }, [1, 2, 'train-0.train']],
    ['a pod with variables', { ...pod, WORLD_SIZE: '3', MASTER_ADDR: 'head' }, {}, [1, 3, 'head']],
    ['SkyPilot', skyPilot, {}, [1, 3, '10.0.0.9']],
    ['torchrun inside SkyPilot', { ...skyPilot, ...torchrun }, {}, [5, 8, 'head']],
    ['SageMaker', sageMaker, {}, [1, 2, 'algo-1']],
    ["Vertex AI's primary replica", vertex('workerpool0', 0), {}, [0, 3, 'main']],
    ['a worker of Vertex AI', vertex('workerpool1', 1), {}, [2, 3, 'main']],
    ['an elastic PyTorchJob', elastic, {}, [3, 4, 'job-worker-0']],
    ['a PyTorchJob with hostNetwork', { ...hostNetwork, POD_NAME: 'job-worker-2' }, {}, [2, 4, 'job-worker-0']],
    ['a PyTorchJob without a Master', { ...elastic, PET_NNODES: '4' }, {}, [3, 4, 'job-worker-0']],
    [
      'an elastic PyTorchJob with a Master',
      { ...elastic, PET_NNODES: '5:5', PET_NODE_RANK: '4', PET_MASTER_ADDR: 'job-master-0' },
      {},
      [4, 5, 'job-master-0'],
    ],
    ['flags alone', step, { nodes: 3, nodeRank: 2, rendezvous: '[fd00::1]:7000' }, [2, 3, 'fd00::1']],
  ])('under %s', (_what, environment, flags, [rank, size, host]) => {
    expect(resolveTask(environment, flags)).toMatchObject({ rank, size, host });
  });

  it('is null without a launcher, and a job of one task with --standalone', () => {
    expect(resolveTask({ MASTER_ADDR: 'head' }, {})).toBe(null);
    expect(resolveTask({}, { standalone: true })).toBe(null);
    expect(resolveTask({ ...step, SLURM_PROCID: 'x' }, { standalone: true })).toBe(null);
    expect(resolveTask(step, { standalone: true })).toMatchObject({ launcher: 'Slurm', rank: 0, size: 1 });
  });

  it('has a port that all tasks of a step agree on, and that another step does not use', () => {
    const portOf = (changes: object): number | undefined => resolveTask({ ...step, ...changes }, {})?.ports[0];
    expect(portOf({ SLURM_PROCID: '0' })).toBe(portOf({}));
    expect(portOf({ SLURM_STEP_ID: '1' })).not.toBe(portOf({}));
    expect(resolveTask(step, { rendezvous: 'n3:7000', portRange: '20000-20039' })?.ports).toEqual([7000]);
    expect(resolveTask(step, { portRange: '20000-20039' })?.ports).toEqual([20_000, 20_001, 20_002, 20_003]);
  });

  it('meets at the documented port if it has no id, and above that port otherwise', () => {
    const portOf = (more: object) =>
      resolveTask({ RANK: '1', WORLD_SIZE: '2', MASTER_ADDR: 'a', ...more }, {})?.ports[0];
    const base = portOf({}) ?? NaN;
    const ofJobs = Array.from({ length: 200 }, (_, id) => portOf({ MASTER_PORT: String(id) }) ?? NaN);
    expect([base, Math.min(...ofJobs) > base, Math.max(...ofJobs) < 29_999]).toEqual([24_000, true, true]);
  });

  const byHand = { nodes: 2, nodeRank: 1, rendezvous: 'a' };
  const inRange = { ...byHand, portRange: '20000-20089' };
  const plain = { RANK: '1', WORLD_SIZE: '2', MASTER_ADDR: 'a' };
  it.each<[string, object, object, object, object, boolean]>([
    ['Slurm steps', step, {}, { SLURM_STEP_ID: '1' }, {}, false],
    ['the tasks of a Slurm step, whatever their flags', step, {}, { SLURM_PROCID: '0' }, { runDir: 'b' }, true],
    ['torchrun jobs', torchrun, { portRange: '20000-20089' }, { MASTER_PORT: '29504' }, {}, false],
    ['mpirun jobs', { ...mpi, PMIX_NAMESPACE: 'x' }, { rendezvous: 'a:7000' }, { PMIX_NAMESPACE: 'y' }, {}, false],
    ['jobs with master ports', plain, { portRange: '20000-20089' }, { MASTER_PORT: '29504' }, {}, false],
    [
      'Slurm jobs that start their tasks by hand',
      { ...plain, SLURM_JOB_ID: '7' },
      {},
      { SLURM_JOB_ID: '8' },
      {},
      false,
    ],
    ['Kubernetes Jobs', pod, { nodes: 2, portRange: '20000-20089' }, { CIRCLET_JOB_ID: 'uid' }, {}, false],
    ['jobs on --hosts', {}, { ...inRange, job: 'x' }, {}, { job: 'y' }, false],
    ['runs in a range', {}, { ...inRange, runDir: 'a' }, {}, { runDir: 'b' }, false],
    ['commands in a range', {}, inRange, {}, { lr: '0.1' }, false],
    ['two spellings of a run in a range', {}, { ...inRange, runDir: 'runs/a' }, {}, { runDir: './runs/a/' }, true],
    ['tasks in a range of which one serves metrics', {}, inRange, {}, { metricsPort: 9464 }, true],
    ['the tasks of a run in a range', {}, { ...inRange, runDir: 'a' }, {}, { nodeRank: 0, threads: 4 }, true],
    ['the tasks of a command in a range', {}, inRange, {}, { nodeRank: 0, device: 'cpu' }, true],
    ['the tasks at one port', plain, { rendezvous: 'a:7000' }, { SLURM_JOB_ID: '8' }, { runDir: 'b' }, true],
  ])('knows whether %s are one job', (_name, environment, flags, otherVariables, otherFlags, isOneJob) => {
    const other = resolveTask({ ...environment, ...otherVariables }, { ...flags, ...otherFlags });
    expect(other?.job === resolveTask({ ...environment }, flags)?.job).toBe(isOneJob);
  });

  it('knows a folder by any path that leads to it, even before it exists', () => {
    const root = mkdtempSync(join(tmpdir(), 'circlet-spellings-'));
    onTestFinished(() => rmSync(root, { recursive: true }));
    symlinkSync(root, join(root, 'link'), 'junction');
    const idOf = (runDir: string) => resolveTask({}, { ...inRange, runDir })?.jobByFolder;
    const others = [relative('.', join(root, 'runs/a')), join(root, 'link/runs/a/'), join(root, 'runs/b')];
    expect(others.map((path) => idOf(path) === idOf(join(root, 'runs/a')))).toEqual([true, true, false]);
  });

  it.each([
    [pod, {}, '--nodes'],
    [mpi, {}, '--rendezvous'],
    [{ ...torchrun, RANK: '8' }, {}, 'rank 8'],
    [{ ...torchrun, RANK: 'first' }, {}, 'RANK=first'],
    [{ ...sageMaker, SM_HOSTS: 'algo-1' }, {}, 'SM_HOSTS'],
    [{ ...sageMaker, SM_CURRENT_HOST: 'algo-3' }, {}, 'SM_CURRENT_HOST'],
    [hostNetwork, {}, 'POD_NAME'],
    [{ ...hostNetwork, HOSTNAME: 'cluster-worker-1' }, {}, 'POD_NAME'],
    [vertex('workerpool2', 0), {}, 'workerpool2'],
    [{ CLUSTER_SPEC: '{' }, {}, 'CLUSTER_SPEC'],
    [{}, { nodes: 2 }, '--node-rank'],
    [{}, { nodes: 2, nodeRank: 2 }, '--node-rank'],
  ])('is refused, not guessed, for %j and %j', (environment, flags, named) => {
    expect(() => resolveTask(environment, flags)).toThrow(usageError(named));
  });

  it.each(['tcp://head:7000', 'head:0', 'head:x', ''])('is refused with --rendezvous=%s', (text) => {
    expect(() => parseRendezvous(text)).toThrow(usageError('--rendezvous'));
  });

  it('warns of a batch script that lacks srun', () => {
    expect(idleNodesWarning(batch, resolveTask(batch, {}))).toContain('srun');
    expect(idleNodesWarning(step, resolveTask(step, {}))).toBe(null);
  });

  it("comes from SageMaker's file in an image without its toolkit", () => {
    const file = temporaryFile('resourceconfig.json', '{"current_host":"algo-2","hosts":["algo-1","algo-2"]}');
    const environment = { TRAINING_JOB_NAME: 'job', SM_INPUT_CONFIG_DIR: join(file, '..') };
    expect(resolveTask(environment, {})).toMatchObject({ rank: 1, size: 2, host: 'algo-1' });
  });

  it.each([
    [{ PET_NNODES: '2' }, 'PET_NNODES'],
    [{ WORLD_SIZE: '2' }, 'WORLD_SIZE'],
    [{ AWS_BATCH_JOB_NUM_NODES: '2' }, 'AWS_BATCH_JOB_NUM_NODES'],
    [{ AZ_BATCH_NODE_LIST: '10.0.0.4;10.0.0.5' }, 'AZ_BATCH_NODE_LIST'],
    [{ NODE_RANK: '1' }, 'NODE_RANK'],
    [{ ...torchrun, RANK: '0', WORLD_SIZE: '4', ...step }, 'SLURM_'],
    [{ ...torchrun, RANK: '0', WORLD_SIZE: '1', ...sageMaker }, 'SM_HOSTS'],
  ])('warns of other nodes that it does not train with, for %j', (environment, named) => {
    expect(warningOf(environment)).toContain(named);
  });

  it('warns of a host file only if it has several hosts', () => {
    expect(warningOf({ PBS_NODEFILE: temporaryFile('nodes', 'a\nb\n') })).toContain('PBS_NODEFILE');
    expect(warningOf({ PBS_NODEFILE: temporaryFile('nodes', 'a\na\n') })).toBe(null);
  });

  it.each([
    skyPilot,
    { ...step, SLURM_PROCID: '0', SLURM_STEP_NUM_TASKS: '1' },
    { ...torchrun, RANK: '0', WORLD_SIZE: '4' },
    { LSB_HOSTS: 'a a', NUM_NODES: '1', ALLOWED_HOSTS: 'a,b', TF_CONFIG: '{}', TRAINING_JOB_NAME: 'mine' },
    { TF_CONFIG: '{"cluster": {}, "task": {}}' },
  ])('does not warn for %j', (environment) => expect(warningOf(environment)).toBe(null));

  it("has the cores of Slurm's allocation", () => {
    expect(allocatedCores({ SLURM_CPUS_ON_NODE: '1', SLURM_CPUS_PER_TASK: '3' })).toEqual({ cores: 1, maxCores: 3 });
    expect(allocatedCores({ ...step, ...torchrun, SLURM_CPUS_PER_TASK: '1' }).cores).toBe(1);
  });
});
