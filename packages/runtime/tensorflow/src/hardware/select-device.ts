import { cpus, totalmem } from 'node:os';
import { WorkerUsageError } from '@circlet/common';
import { chooseGpus, gpuEnvironment, indexOf, isDeviceChoice } from './gpus.ts';
import type { Gpu } from './nvidia-smi.ts';
import { usableCores, usableMemoryBytes } from './cgroup.ts';
import { claimAssignedGpu, claimFreeGpu } from './gpu-claim.ts';

/** What this process computes on. A process has one, because CUDA reads its environment once. */
export interface SelectedDevice {
  /** Null means the CPU. */
  readonly gpu: Gpu | null;
  /** This process's share of the host. A training worker on a GPU shares the host with one worker for each other GPU. */
  readonly cores: number;
  readonly memoryBytes: number;
  /** The NUMA node that the process was bound to, or null. */
  readonly numaNode: number | null;
  /** The indices of all GPUs among which a training worker has chosen. */
  readonly choices?: readonly string[];
}

export interface SelectOptions {
  /**
   * Set for a training worker, which claims a GPU of its own and moves to that GPU's NUMA node. `threads` is its number
   * of compute threads, or undefined for its share of the cores.
   */
  readonly training?: { readonly threads: number | undefined };
  readonly warn: (text: string) => void;
}

let selected: SelectedDevice | undefined;

/** Returns the result of {@link selectDevice}, or undefined in a program that leaves the choice to TensorFlow. */
export function selectedDevice(): SelectedDevice | undefined {
  return selected;
}

/**
 * Applies `--device` to this process and hides every other GPU from it. Call it before TensorFlow starts.
 *
 * @throws WorkerUsageError, DeviceError
 */
export async function selectDevice(choice: string, { training, warn }: SelectOptions): Promise<void> {
  if (!isDeviceChoice(choice)) throw new WorkerUsageError(`--device: expected auto, cpu or gpu, got '${choice}'`);
  const { gpus, numInstalled, problem } = await chooseGpus(choice, process.env);
  if (problem !== null) warn(problem);
  const [first = null] = gpus;
  // By default a process takes the first GPU and the whole host. A training worker narrows that below.
  selected = { gpu: first, cores: usableCores(), memoryBytes: usableMemoryBytes(), numaNode: null };
  if (first !== null && training !== undefined) {
    // If CUDA_VISIBLE_DEVICES names a single GPU, that one is used even if another worker has claimed it.
    const isAssigned = gpus.length === 1 && process.env['CUDA_VISIBLE_DEVICES'] !== undefined;
    const { gpu } = await (isAssigned ? claimAssignedGpu(first) : claimFreeGpu(gpus));
    // A scheduler such as Slurm may already have limited this process to its share. So what the process may use is
    // divided only by its visible GPUs, and the host's total by all GPUs. The smaller result counts.
    const sharePerGpu = (usable: number, ofHost: number): number =>
      Math.min(usable / gpus.length, ofHost / numInstalled);
    const cores = Math.max(1, Math.floor(sharePerGpu(selected.cores, cpus().length)));
    const { bindToCpus, numaBindingOf } = await import('./numa.ts');
    const binding = numaBindingOf(gpu.board.busId, training.threads ?? cores);
    const numaNode = binding !== null && bindToCpus(binding.cpus) ? binding.node : null;
    selected = {
      gpu,
      cores,
      memoryBytes: sharePerGpu(selected.memoryBytes, totalmem()),
      numaNode,
      choices: gpus.map(indexOf),
    };
  }
  Object.assign(process.env, gpuEnvironment(selected.gpu?.id));
}
