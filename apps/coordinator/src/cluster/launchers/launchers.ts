import { clusterSpec, elasticPyTorchJob, type Environment, sageMaker, skyPilot } from './platforms.ts';

/** The values that a launcher, such as torchrun or Slurm, passes in environment variables. Absent values are null. */
export interface LauncherHint {
  readonly launcher: string;
  /** The names of the launcher's variables that are set. */
  readonly variables: readonly string[];
  readonly rank: number | null;
  readonly worldSize: number | null;
  /** An elastic job may start with this many processes, and `worldSize` is then the most that it can have. */
  readonly minWorldSize?: number;
  readonly localRank: number | null;
  /** The number of its processes on this host. */
  readonly localSize: number | null;
  /** An id that distinguishes this job from others on the same nodes. */
  readonly jobId: string | null;
  /** The rendezvous address: a host, or a host with a port. */
  readonly meetingPoint: string | null;
  /** Whether the job has other processes, even if their number is unknown. */
  readonly isOneOfSeveral: boolean;
  /** Descriptions of malformed or inconsistent variables. */
  readonly problems: readonly string[];
}

/** Describes a launcher. `rank`, `worldSize`, `localRank` and `localSize` name the variables that hold them. */
interface Launcher {
  readonly name: string;
  /** The launcher is detected when any of these variables is set. */
  readonly detectedBy: readonly string[];
  /** Further variables of the launcher, which do not identify it. */
  readonly otherVariables?: readonly string[];
  readonly rank?: string;
  readonly worldSize?: string;
  readonly localRank?: string;
  readonly localSize?: string;
  /** The variables that together identify a job. */
  readonly jobId?: readonly string[];
  /** Overrides values where the variables above are misleading, or are not plain numbers. */
  overrides?(environment: Environment): Partial<LauncherHint>;
  meetingPoint?(environment: Environment): string | null;
}

/**
 * The innermost launcher comes first, since torchrun and mpirun are often started inside a Slurm job or a pod. What each sets is in its own
 * source: torch/distributed/run.py, kubeflow/trainer's plugins, Slurm's srun(1), Open MPI's and MPICH's process managers.
 * SkyPilot, SageMaker's training toolkit and Vertex AI document theirs.
 */
const LAUNCHERS: readonly Launcher[] = [
  {
    name: 'torchrun',
    detectedBy: ['TORCHELASTIC_RUN_ID', 'GROUP_RANK', 'LOCAL_WORLD_SIZE'],
    otherVariables: [
      'MASTER_ADDR',
      'MASTER_PORT',
      'ROLE_RANK',
      'TORCHELASTIC_RESTART_COUNT',
      'TORCHELASTIC_USE_AGENT_STORE',
    ],
    rank: 'RANK',
    worldSize: 'WORLD_SIZE',
    localRank: 'LOCAL_RANK',
    localSize: 'LOCAL_WORLD_SIZE',
    jobId: ['TORCHELASTIC_RUN_ID', 'MASTER_PORT'],
    meetingPoint: masterAddress,
  },
  {
    name: 'Kubeflow (PyTorch)',
    detectedBy: ['PET_NODE_RANK', 'PET_NNODES', 'PET_NPROC_PER_NODE', 'PET_MASTER_ADDR', 'PET_RDZV_ENDPOINT'],
    // One task runs in each pod. PyTorchJob's RANK counts pods, but its WORLD_SIZE counts GPUs.
    rank: 'PET_NODE_RANK',
    worldSize: 'PET_NNODES',
    otherVariables: ['PET_MASTER_PORT', 'MASTER_ADDR', 'MASTER_PORT', 'WORLD_SIZE', 'RANK'],
    overrides: elasticPyTorchJob,
    meetingPoint: (env) =>
      joinHostPort(env['PET_MASTER_ADDR'], env['PET_MASTER_PORT']) ?? env['PET_RDZV_ENDPOINT'] ?? masterAddress(env),
  },
  {
    name: 'a launcher of PyTorch',
    detectedBy: ['RANK', 'WORLD_SIZE', 'MASTER_ADDR'],
    otherVariables: ['MASTER_PORT'],
    rank: 'RANK',
    worldSize: 'WORLD_SIZE',
    localRank: 'LOCAL_RANK',
    meetingPoint: masterAddress,
  },
  {
    name: 'Open MPI',
    detectedBy: ['OMPI_COMM_WORLD_RANK', 'OMPI_COMM_WORLD_SIZE'],
    otherVariables: ['OMPI_COMM_WORLD_LOCAL_SIZE', 'OMPI_COMM_WORLD_NODE_RANK', 'PMIX_RANK'],
    rank: 'OMPI_COMM_WORLD_RANK',
    worldSize: 'OMPI_COMM_WORLD_SIZE',
    localRank: 'OMPI_COMM_WORLD_LOCAL_RANK',
    localSize: 'OMPI_COMM_WORLD_LOCAL_SIZE',
    jobId: ['PMIX_NAMESPACE'],
    // Open MPI 4 names the host of mpirun, which is usually that of rank 0 too.
    meetingPoint: (env) =>
      firstHost(env['SLURM_JOB_NODELIST'] ?? '') ??
      /tcp:\/\/([\d.]+)/.exec(env['OMPI_MCA_orte_hnp_uri'] ?? '')?.[1] ??
      null,
  },
  {
    name: 'MPI (PMI)',
    detectedBy: ['PMI_RANK', 'PMI_SIZE'],
    otherVariables: ['MPI_LOCALNRANKS'],
    rank: 'PMI_RANK',
    worldSize: 'PMI_SIZE',
    localRank: 'MPI_LOCALRANKID',
    localSize: 'MPI_LOCALNRANKS',
  },
  {
    name: 'Slurm',
    detectedBy: ['SLURM_PROCID', 'SLURM_JOB_ID'],
    otherVariables: [
      'SLURM_NODEID',
      'SLURM_NNODES',
      'SLURM_JOB_NODELIST',
      'SLURM_STEP_NODELIST',
      'SLURM_STEP_NUM_TASKS',
      'SLURMD_NODENAME',
      'SLURM_RESTART_COUNT',
    ],
    rank: 'SLURM_PROCID',
    worldSize: 'SLURM_NTASKS',
    localRank: 'SLURM_LOCALID',
    jobId: ['SLURM_JOB_ID', 'SLURM_STEP_ID'],
    overrides: slurmStep,
    meetingPoint: (env) => firstHost(env['SLURM_STEP_NODELIST'] ?? env['SLURM_JOB_NODELIST'] ?? ''),
  },
  { name: 'MPI (PMIx)', detectedBy: ['PMIX_RANK'], otherVariables: ['PMIX_NAMESPACE'], rank: 'PMIX_RANK' },
  {
    name: 'JAX',
    detectedBy: ['JAX_PROCESS_ID', 'JAX_NUM_PROCESSES'],
    otherVariables: ['JAX_COORDINATOR_ADDRESS'],
    rank: 'JAX_PROCESS_ID',
    worldSize: 'JAX_NUM_PROCESSES',
    meetingPoint: (env) => env['JAX_COORDINATOR_ADDRESS'] ?? null,
  },
  {
    name: 'MXNet',
    detectedBy: ['DMLC_ROLE', 'DMLC_PS_ROOT_URI'],
    otherVariables: ['DMLC_PS_ROOT_PORT'],
    worldSize: 'DMLC_NUM_WORKER',
    meetingPoint: (env) => joinHostPort(env['DMLC_PS_ROOT_URI'], env['DMLC_PS_ROOT_PORT']),
  },
  {
    name: 'SkyPilot',
    detectedBy: ['SKYPILOT_NODE_RANK'],
    otherVariables: ['SKYPILOT_NODE_IPS'],
    rank: 'SKYPILOT_NODE_RANK',
    worldSize: 'SKYPILOT_NUM_NODES',
    jobId: ['SKYPILOT_TASK_ID'],
    overrides: skyPilot,
  },
  {
    name: 'SageMaker',
    detectedBy: ['SM_HOSTS', 'SM_RESOURCE_CONFIG', 'TRAINING_JOB_NAME', 'TRAINING_JOB_ARN'],
    otherVariables: ['SM_CURRENT_HOST'],
    overrides: sageMaker,
  },
  {
    name: 'Vertex AI',
    detectedBy: ['CLUSTER_SPEC'],
    otherVariables: ['TF_CONFIG'],
    overrides: (env) => clusterSpec('CLUSTER_SPEC', env),
  },
  { name: 'a launcher of TensorFlow', detectedBy: ['TF_CONFIG'], overrides: (env) => clusterSpec('TF_CONFIG', env) },
  {
    name: 'Kubernetes (Indexed Job, JobSet)',
    detectedBy: ['JOB_COMPLETION_INDEX'],
    otherVariables: ['JOBSET_NAME', 'REPLICATED_JOB_NAME', 'JOB_INDEX'],
    rank: 'JOB_COMPLETION_INDEX',
    // Rank 0 is the pod with the same name and index 0, such as `train-0`, or `set-workers-0-0` in a JobSet.
    meetingPoint: ({ HOSTNAME: host, JOB_COMPLETION_INDEX: index }) =>
      host !== undefined && index !== undefined && host.endsWith(`-${index}`) ? host.replace(/\d+$/, '0') : null,
  },
];

/** Detects launchers, innermost first. A variable that belongs to one is not taken as a sign of a later one. */
export function launcherHints(environment: Environment): LauncherHint[] {
  const claimed = new Set<string>();
  return LAUNCHERS.flatMap((launcher) => {
    const {
      name,
      detectedBy,
      otherVariables = [],
      rank: rankVariable,
      worldSize: worldSizeVariable,
      localRank: localRankVariable,
      localSize: localSizeVariable,
      jobId: jobIdVariables = [],
    } = launcher;
    const isSet = (variable: string): boolean => (environment[variable] ?? '') !== '';
    if (!detectedBy.some((sign) => isSet(sign) && !claimed.has(sign))) return [];
    const all = [rankVariable, worldSizeVariable, localRankVariable, ...detectedBy, ...otherVariables].filter(
      (variable) => variable !== undefined,
    );
    const variables = [...new Set(all)].filter(isSet);
    variables.forEach((variable) => claimed.add(variable));
    const readInteger = (variable: string | undefined): number | null =>
      variable !== undefined && /^\d+$/.test(environment[variable] ?? '') ? Number(environment[variable]) : null;
    const hint = {
      launcher: name,
      variables,
      rank: readInteger(rankVariable),
      worldSize: readInteger(worldSizeVariable),
      localRank: readInteger(localRankVariable),
      localSize: readInteger(localSizeVariable),
      jobId: jobIdVariables.some(isSet) ? jobIdVariables.map((variable) => environment[variable]).join(':') : null,
      meetingPoint: launcher.meetingPoint?.(environment) ?? null,
      ...launcher.overrides?.(environment),
    };
    const { rank: taskRank, worldSize: size } = hint;
    // An elastic job's world size is `MIN:MAX`, so it need not be a number.
    const isElastic = hint.minWorldSize !== undefined;
    const malformed = [rankVariable, isElastic ? undefined : worldSizeVariable, localRankVariable].filter(
      (variable) => variable !== undefined && isSet(variable) && readInteger(variable) === null,
    );
    const problems = [
      ...malformed.map((variable) => `${variable}=${environment[variable as string]} is not a number`),
      ...(hint.problems ?? []),
    ];
    if (taskRank !== null && size !== null && taskRank >= size) {
      problems.push(`rank ${taskRank} is not below the world size ${size}`);
    }
    return { ...hint, isOneOfSeveral: (size ?? 1) > 1 || (taskRank ?? 0) > 0, problems };
  });
}

/** Step IDs from this one on are not `srun` steps: they mean the batch script, the external step or salloc's shell. */
const FIRST_SPECIAL_STEP = 0xffff_fff0;

/** SLURM_NTASKS describes the allocation. A batch script is always a single process, and a step may be smaller. */
function slurmStep(env: Environment): Partial<LauncherHint> {
  const { SLURM_STEP_ID: id, SLURM_STEP_NODELIST: nodes, SLURM_PROCID: rank } = env;
  // Without a step ID, only a step's node list or a rank above 0 shows that srun has started this process.
  const isStep = id === undefined ? nodes !== undefined || Number(rank) > 0 : Number(id) < FIRST_SPECIAL_STEP;
  if (!isStep) return { worldSize: rank === undefined ? null : 1 };
  const size = Number(env['SLURM_STEP_NUM_TASKS'] ?? env['SLURM_NTASKS']);
  return Number.isInteger(size)
    ? { worldSize: size, localSize: env['SLURM_STEP_NUM_NODES'] === '1' ? size : null }
    : {};
}

function masterAddress({ MASTER_ADDR: host, MASTER_PORT: port }: Environment): string | null {
  return joinHostPort(host, port);
}

function joinHostPort(host: string | undefined, port: string | undefined): string | null {
  if (host === undefined) return null;
  return port === undefined ? host : `${host}:${port}`;
}

/** Returns the first host of a Slurm node list, or null: `node[03-05,9],login1` gives `node03`. */
export function firstHost(list: string): string | null {
  const [, prefix = '', first = '', suffix = ''] = /^([^[,]*)(?:\[(\d+)[^\]]*\])?([^[,]*)/.exec(list) ?? [];
  const host = `${prefix}${first}${suffix}`;
  return host === '' ? null : host;
}
