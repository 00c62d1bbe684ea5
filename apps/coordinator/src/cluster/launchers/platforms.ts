import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isRecord } from '@circlet/common';

// Cloud platforms start one process on each node, and describe the job in lists of hosts instead of plain numbers.

export type Environment = Readonly<Record<string, string | undefined>>;

/** A process's place in its job, as far as the platform describes it. */
export interface Topology {
  readonly rank?: number | null;
  readonly worldSize?: number | null;
  /** An elastic job may start with this many processes, which is less than `worldSize`. */
  readonly minWorldSize?: number;
  readonly meetingPoint?: string | null;
  readonly problems?: readonly string[];
}

/** SkyPilot lists one address in each line, in the order of the ranks. Older releases do not set SKYPILOT_NUM_NODES. */
export function skyPilot({ SKYPILOT_NODE_IPS: list = '' }: Environment): Topology {
  const addresses = list.match(/\S+/g);
  return addresses === null ? {} : { worldSize: addresses.length, meetingPoint: addresses[0] };
}

/** SageMaker's training toolkit exports the hosts. An image without the toolkit has them only in resourceconfig.json. */
export function sageMaker(env: Environment): Topology {
  const file = join(env['SM_INPUT_CONFIG_DIR'] ?? '/opt/ml/input/config', 'resourceconfig.json');
  const config = parseJson(env['SM_RESOURCE_CONFIG'] ?? readTextOrEmpty(file));
  const stored = isRecord(config) ? config : {};
  const hosts = env['SM_HOSTS'] ? parseJson(env['SM_HOSTS']) : stored['hosts'];
  if (hosts === undefined && !env['SM_HOSTS']) return {};
  if (!isHostList(hosts)) return { problems: ['SM_HOSTS is not a JSON list of hosts'] };
  const current = env['SM_CURRENT_HOST'] ?? stored['current_host'];
  const rank = hosts.findIndex((host) => host === current);
  if (rank < 0) return { problems: [`SM_CURRENT_HOST names none of ${hosts.join(', ')}`] };
  return { rank, worldSize: hosts.length, meetingPoint: hosts[0] ?? null };
}

/** The replicas of these roles train, in this order. The others are parameter servers, Reduction Servers or evaluators. */
const TRAINING_ROLES = ['workerpool0', 'workerpool1', 'chief', 'master', 'worker'];

/** Reads a TensorFlow cluster specification, which is the format of Vertex AI's CLUSTER_SPEC and of TF_CONFIG. */
export function clusterSpec(variable: string, env: Environment): Topology {
  const spec = parseJson(env[variable] ?? '');
  if (!isRecord(spec)) return { problems: [`${variable} is not a JSON object`] };
  const { cluster, task } = spec;
  if (!isRecord(cluster)) return {};
  const replicas = TRAINING_ROLES.flatMap((role) => {
    const addresses = cluster[role];
    return isHostList(addresses) ? addresses.map((address, index) => ({ role, index, address })) : [];
  });
  if (replicas.length === 0) return {};
  const { type, index = 0 } = isRecord(task) ? task : {};
  const rank = replicas.findIndex((replica) => replica.role === type && replica.index === Number(index));
  if (rank >= 0) return { rank, worldSize: replicas.length, meetingPoint: replicas[0]?.address ?? null };
  return { problems: [`${variable} gives this node the task ${JSON.stringify(task)}, which is no primary or worker`] };
}

/**
 * An elastic PyTorchJob sets PET_NNODES to `MIN:MAX`. Unless it has a Master it sets no rank, because torchrun would
 * assign one. Its pods, and their Services, are named `JOB-worker-INDEX`. With `hostNetwork`, HOSTNAME names the node,
 * so the pod's name must come from POD_NAME. The rank is PET_NODE_RANK (which the caller reads), else RANK, else the
 * index in the pod's name. A job of several pods with none of these gets an error.
 */
export function elasticPyTorchJob(env: Environment): Topology {
  const [, min, max] = /^(\d+):(\d+)$/.exec(env['PET_NNODES'] ?? '') ?? [];
  const size = min === undefined ? {} : { worldSize: Number(max), minWorldSize: Number(min) };
  if (env['PET_NODE_RANK']) return size;
  if (/^\d+$/.test(env['RANK'] ?? '') && env['PET_RDZV_ENDPOINT']) {
    return { ...size, rank: Number(env['RANK']), meetingPoint: env['MASTER_ADDR'] ?? null };
  }
  const name = env['POD_NAME'] || (env['HOSTNAME'] ?? '');
  const place = placeFromPodName(name, env['PET_RDZV_ENDPOINT'] ?? '');
  if (place !== null) return { ...size, ...place };
  // A pod with JOB_COMPLETION_INDEX belongs to an Indexed Job, and has its rank in that variable.
  const isPyTorchJob = env['KUBERNETES_SERVICE_HOST'] && env['PET_RDZV_ENDPOINT'] && !env['JOB_COMPLETION_INDEX'];
  const hasSeveralPods = Number(max ?? env['PET_NNODES']) > 1;
  if (!isPyTorchJob || !hasSeveralPods) return size;
  const problem =
    `no variable gives this pod's rank, and '${name}' is not a name of the job's pods. ` +
    'With hostNetwork, set POD_NAME from the field metadata.name';
  return { ...size, problems: [problem] };
}

/** Reads a pod's name. For example, `train-worker-2` has rank 2 and meets the others at `train-worker-0`. */
function placeFromPodName(name: string, rendezvousEndpoint: string): Topology | null {
  const [, prefix, index] = /^(.+-worker-)(\d+)$/.exec(name) ?? [];
  if (prefix === undefined) return null;
  // A node may also be named `…-worker-N`. An endpoint of the form `JOB-worker-0` tells the job's pods from it.
  const [, jobPrefix] = /^([^.]+-worker-)0(?:[.:]|$)/.exec(rendezvousEndpoint) ?? [];
  if (jobPrefix !== undefined && jobPrefix !== prefix) return null;
  return { rank: Number(index), meetingPoint: `${prefix}0` };
}

/** Schedulers spell these alike, as in AWS_BATCH_JOB_NUM_NODES, NODE_RANK, AZ_BATCH_NODE_LIST and PBS_NODEFILE. */
const NODE_COUNT = /(?:^|_)(?:N|NUM_?)(?:NODES|HOSTS|MACHINES)$|(?:NODE|HOST)_COUNT$|^LWS_GROUP_SIZE$/;
/** Open MPI's OMPI_COMM_WORLD_NODE_RANK counts the processes within a node. */
const NODE_RANK = /(?:^|(?<!WORLD)_)(?:NODE|MACHINE)_(?:RANK|INDEX)$/;
const HOST_LIST = /(?:NODE|HOST)_?LIST$|NODE_IPS$|WORKER_HOST(?:NAME)?S$|^LSB_HOSTS$/;
const HOST_FILE = /(?:NODE|HOST)_?FILE$/;

/** Returns the name of a variable that suggests a job of several nodes, whichever platform has set it. */
export function signOfSeveralNodes(env: Environment): string | undefined {
  const hasSeveral = (hosts: readonly string[] | null): boolean => new Set(hosts).size > 1;
  return Object.keys(env).find((name) => {
    const value = env[name] ?? '';
    // An elastic job's count is `MIN:MAX`.
    if (NODE_COUNT.test(name)) return Number(value.split(':').at(-1)) > 1;
    if (NODE_RANK.test(name)) return Number(value) > 0;
    if (HOST_LIST.test(name)) return hasSeveral(value.match(/[^\s,;]+/g));
    return HOST_FILE.test(name) && hasSeveral(readTextOrEmpty(value).match(/^[^\s#]+/gm));
  });
}

function isHostList(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((host) => typeof host === 'string');
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function readTextOrEmpty(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
