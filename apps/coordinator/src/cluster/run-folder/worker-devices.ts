import { isInGeneration, type MembershipState } from '../membership/state.ts';

/** What one worker computed on, as the worker itself reported it. run.json and report.json list these under `devices`. */
export interface WorkerDevice {
  readonly rank: number;
  readonly host: string;
  /** `cpu` or `gpu`. */
  readonly device: string;
  /** `id` is the worker's CUDA_VISIBLE_DEVICES. Null on the CPU. */
  readonly gpu: { readonly id: string; readonly uuid: string; readonly name: string } | null;
  readonly precision: string;
  /** Whether bf16 operands were rounded and then computed in fp32, for want of bf16 hardware. */
  readonly emulatedBf16: boolean;
  readonly tf32: boolean;
  /** The number of image-decoding processes, like a DataLoader's `num_workers`. */
  readonly decoders: number;
  /** The NUMA node that the worker bound itself to, or null. */
  readonly numaNode: number | null;
  /** The step at which the last worker with this device model and precision left. It is absent while one trains. */
  readonly untilStep?: number | undefined;
}

/**
 * Lists the devices of the generation that has just begun. A worker that has left stays in the list if no present one
 * has its kind (device model and precision), so the list covers all that contributed to the weights.
 */
export function workerDevices(state: MembershipState, earlier: readonly WorkerDevice[]): WorkerDevice[] {
  const ranks = state.members.filter(isInGeneration).sort((a, b) => a.rank - b.rank);
  const present = ranks.flatMap(({ rank, join: { host }, ready }): WorkerDevice[] => {
    if (ready?.compute === undefined) return [];
    const { device, gpuId: id, gpuUuid: uuid, gpuName: name, precision, emulatedBf16, tf32 } = ready.compute;
    const { decoders, numaNode } = ready.compute;
    const gpu = device === 'gpu' ? { id, uuid, name } : null;
    return [
      { rank, host, device, gpu, precision, emulatedBf16, tf32, decoders, numaNode: numaNode < 0 ? null : numaNode },
    ];
  });
  const kinds = new Set(present.map(kindOf));
  const gone = earlier.filter((worker) => !kinds.has(kindOf(worker)));
  return [...present, ...gone.map((worker) => ({ ...worker, untilStep: worker.untilStep ?? state.step }))];
}

/** For example `2 × NVIDIA H100 (bf16, TF32); 1 × CPU (fp32) until step 40`. */
export function describeDevices(workers: readonly WorkerDevice[]): string {
  // Workers that share a GPU count once. A CPU has no UUID, so each of its workers counts.
  const devices = new Map<string, Set<string | WorkerDevice>>();
  for (const worker of workers) {
    const text = `${kindOf(worker)}${worker.untilStep === undefined ? '' : ` until step ${worker.untilStep}`}`;
    devices.set(text, (devices.get(text) ?? new Set()).add(worker.gpu?.uuid || worker));
  }
  return [...devices].map(([text, { size }]) => `${size} × ${text}`).join('; ');
}

/** Returns warnings about workers that share a GPU, and about CPU workers among GPU workers. */
export function deviceWarnings(workers: readonly WorkerDevice[]): string[] {
  const present = workers.filter(({ untilStep }) => untilStep === undefined);
  const ranksByGpu = new Map<string | null, number[]>();
  for (const { gpu, rank } of present) {
    const key = gpu?.uuid ?? null;
    ranksByGpu.set(key, [...(ranksByGpu.get(key) ?? []), rank]);
  }
  return [...ranksByGpu].flatMap(([uuid, ranks]) => {
    if (uuid !== null && ranks.length > 1) {
      return `Ranks ${ranks.join(', ')} share one GPU (${uuid}), which takes more of its memory than one worker would. Start one worker for each GPU.`;
    }
    return uuid === null && ranksByGpu.size > 1
      ? `The GPU workers wait for the CPU workers (rank ${ranks.join(', ')}) at every step. Start the run with --device=gpu to refuse CPU workers.`
      : [];
  });
}

function kindOf({ gpu, precision, emulatedBf16, tf32 }: WorkerDevice): string {
  return `${gpu?.name ?? 'CPU'} (${precision}${emulatedBf16 ? ' emulated' : ''}${tf32 ? ', TF32' : ''})`;
}
