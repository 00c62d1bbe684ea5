import { UsageError } from '@circlet/common';
import type { Reasoned } from '../settings/defaults.ts';
import { type LauncherHint, launcherHints } from './launchers.ts';
import { idleNodesWarning, resolveTask, type Task, type TaskFlags } from './task.ts';

/** One setting that a run started here would have, with the reason for its value. */
export interface Derivation {
  readonly what: string;
  readonly value: string;
  readonly because: string;
}

export interface Explanation {
  readonly derived: readonly Derivation[];
  /** The values that each launcher has set, the innermost launcher first. */
  readonly hints: readonly LauncherHint[];
  /** Other environment variables that are set, with their effects. */
  readonly used: readonly Derivation[];
  readonly warnings: readonly string[];
}

/** The defaults that `launch` would derive on this host. */
export interface LaunchFacts {
  readonly workers: Reasoned<number>;
  readonly threads: Reasoned<number>;
  readonly gpus: Reasoned<readonly string[]>;
  readonly precision: Reasoned<string>;
}

/** The variables that Circlet, or TensorFlow in its workers, reads. */
const USED: Readonly<Record<string, string>> = {
  CUDA_VISIBLE_DEVICES: 'it selects the GPUs, one for each worker',
  CUDA_DEVICE_ORDER: 'it sets how CUDA numbers GPUs; workers always use PCI_BUS_ID, the order of nvidia-smi',
  CIRCLET_TENSORFLOW_DIR: "it names the folder of TensorFlow's libraries",
  XDG_CACHE_HOME: 'it names the cache for TensorFlow, rasterised images and downloads from S3',
  TF_CPP_MIN_LOG_LEVEL: "it sets TensorFlow's log level",
  TF_ENABLE_ONEDNN_OPTS: "it sets whether TensorFlow uses oneDNN's kernels",
  NVIDIA_TF32_OVERRIDE: 'it sets whether GPUs round products to TF32',
};

/**
 * Explains for `circlet explain-env` where rank, world size, addresses and devices come from. A task is one of the
 * processes that a launcher such as Slurm or torchrun started, and runs one or more workers.
 */
export function explainEnvironment(
  environment: NodeJS.ProcessEnv,
  defaults: LaunchFacts,
  flags: TaskFlags = {},
): Explanation {
  const { workers, threads, gpus, precision } = defaults;
  const hints = launcherHints(environment);
  const warnings = nestingWarnings(hints);
  let task: Task | null = null;
  try {
    task = resolveTask(environment, flags);
    const warning = flags.standalone === true ? null : idleNodesWarning(environment, task);
    if (warning !== null) warnings.push(warning);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    warnings.push(`launch would be refused. ${error.message}`);
  }
  const isAlone = task === null || task.size === 1;
  return {
    derived: [
      ...(task === null || isAlone ? singleHostSettings(workers) : multiTaskSettings(task)),
      {
        what: 'devices',
        value: gpus.value.length === 0 ? 'the CPU' : `GPU ${gpus.value.join(', ')}`,
        because: gpus.because,
      },
      isAlone
        ? { what: 'threads', value: String(threads.value), because: threads.because }
        : { what: 'threads', value: 'a share of this task’s cores', because: 'tasks on the same cores divide them' },
      { what: 'precision', value: precision.value, because: precision.because },
    ],
    hints,
    used: Object.entries(USED).flatMap(([what, because]) => {
      const value = environment[what];
      return value === undefined ? [] : [{ what, value, because }];
    }),
    warnings,
  };
}

function singleHostSettings(workers: Reasoned<number>): Derivation[] {
  return [
    {
      what: 'rank',
      value: workers.value === 1 ? '0' : `0 to ${workers.value - 1}`,
      because: 'the coordinator numbers the workers',
    },
    { what: 'world size', value: String(workers.value), because: workers.because },
    { what: 'coordinator', value: 'tcp://127.0.0.1 and a free port', because: 'all workers are on this host' },
    { what: 'own address', value: 'none', because: 'all workers are on this host' },
  ];
}

function multiTaskSettings({ launcher, rank, size, host, ports }: Task): Derivation[] {
  return [
    { what: 'rank', value: `task ${rank}`, because: `${launcher} sets it, and the coordinator numbers the workers` },
    {
      what: 'world size',
      value: `${size} tasks`,
      because: 'each runs one worker for each of its GPUs, or one on the CPU',
    },
    {
      what: 'coordinator',
      value: `${host}:${ports.length === 1 ? ports[0] : `${ports[0]}-${ports.at(-1)}`}`,
      because: 'the tasks meet at task 0, and the port follows from the job’s id or --port-range',
    },
    {
      what: 'own address',
      value: 'that of the route to the coordinator',
      because: 'a host’s name may resolve to the loopback',
    },
  ];
}

/** Warns if nested launchers, such as torchrun inside Slurm, disagree on the rank or world size. */
function nestingWarnings(hints: readonly LauncherHint[]): string[] {
  const [first, ...others] = hints.filter(({ rank, worldSize }) => rank !== null && worldSize !== null);
  const other = others.find(({ rank, worldSize }) => rank !== first?.rank || worldSize !== first?.worldSize);
  if (first === undefined || other === undefined) return [];
  const describeHint = ({ launcher, rank, worldSize }: LauncherHint): string =>
    `${launcher} says rank ${rank} of ${worldSize}`;
  return [`${describeHint(first)}, and ${describeHint(other)}. The first is used, because it runs inside the other.`];
}
