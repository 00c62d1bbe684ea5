import { runNvidiaSmi } from '@circlet/tensorflow/hardware';
import { queryGpus } from '@circlet/tensorflow/internal';

/** One GPU as nvidia-smi describes it. */
export interface GpuFacts {
  readonly index: string;
  /** The UUID identifies the GPU across indices, containers and host names. */
  readonly uuid: string;
  readonly name: string;
  readonly driver: string;
  readonly memoryBytes: number;
  readonly freeBytes: number;
  /** The compute capability, such as `9.0`. */
  readonly capability: string;
  /** The processes that compute on the GPU now. */
  readonly processes: readonly GpuProcess[];
}

export interface GpuProcess {
  readonly pid: string;
  readonly name: string;
  readonly bytes: number;
}

const GPU_FIELDS = 'index,uuid,name,driver_version,memory.total,memory.free,compute_cap';
const PROCESS_FIELDS = 'pid,gpu_uuid,used_gpu_memory,process_name';

/** Returns this host's NVIDIA GPUs with their memory and processes, or the reason why nvidia-smi cannot list them. */
export async function gpuFacts(
  environment: NodeJS.ProcessEnv,
): Promise<{ readonly gpus: readonly GpuFacts[]; readonly failure: string | null }> {
  try {
    const { table: gpus, dead } = await queryGpus(`--query-gpu=${GPU_FIELDS}`, environment);
    const ids =
      dead.length === 0
        ? []
        : [
            `--id=${rows(gpus)
              .map(([index]) => index)
              .join()}`,
          ];
    const query = [`--query-compute-apps=${PROCESS_FIELDS}`, '--format=csv,noheader,nounits', ...ids];
    const processes = gpus.trim() === '' ? '' : await runNvidiaSmi(query, environment, {});
    return { gpus: parseGpus(gpus, processes), failure: null };
  } catch (error) {
    return { gpus: [], failure: (error as Error).message };
  }
}

/** Parses nvidia-smi's CSV rows of GPUs and of processes, which have no header and give memory in MiB. */
export function parseGpus(gpus: string, processes: string): GpuFacts[] {
  const running = rows(processes).map(([pid = '', uuid = '', mebibytes = '', ...name]) => ({
    uuid,
    process: { pid, name: name.join(', '), bytes: bytes(mebibytes) },
  }));
  return rows(gpus).map(([index = '', uuid = '', name = '', driver = '', total = '', free = '', capability = '']) => ({
    index,
    uuid,
    name,
    driver,
    memoryBytes: bytes(total),
    freeBytes: bytes(free),
    capability,
    processes: running.filter((entry) => entry.uuid === uuid).map(({ process }) => process),
  }));
}

function rows(text: string): string[][] {
  return text
    .split('\n')
    .filter((line) => line.trim() !== '')
    .map((line) => line.split(',').map((cell) => cell.trim()));
}

/** Converts MiB to bytes. A value of `[N/A]`, which is common in containers, gives 0. */
function bytes(mebibytes: string): number {
  const value = Number(mebibytes);
  return Number.isFinite(value) ? value * 1_048_576 : 0;
}
