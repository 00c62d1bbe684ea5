import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { isWindows } from '@circlet/common/system';
import { DeviceError } from '../errors.ts';
import { howToLeaveOut } from './leave-out.ts';
import { type DeadGpu, type Gpu, type QueryOptions, surveyGpus } from './nvidia-smi.ts';

/** The values of `--device`. `auto` means the GPUs when any are visible, and the CPU otherwise. */
export const DEVICE_CHOICES = ['auto', 'cpu', 'gpu'] as const;
export type DeviceChoice = (typeof DEVICE_CHOICES)[number];

export function isDeviceChoice(text: string): text is DeviceChoice {
  return DEVICE_CHOICES.some((choice) => choice === text);
}

export interface GpuSelection {
  /** The usable GPUs, in the order of CUDA_VISIBLE_DEVICES. */
  readonly gpus: readonly Gpu[];
  /** The host's GPUs and MIG slices (GPU partitions). If all are hidden, the driver is not asked and this is 0. */
  readonly numInstalled: number;
  /** A sentence about what hides GPUs, such as a mistake in CUDA_VISIBLE_DEVICES, or null. */
  readonly problem: string | null;
  /** The entries of CUDA_VISIBLE_DEVICES for the visible GPUs that do not answer, if there are any. `problem` describes them. */
  readonly dead?: readonly string[];
}

const NO_GPUS: GpuSelection = { gpus: [], numInstalled: 0, problem: null };

/** The customary ways to end the list, or to hide all GPUs. Slurm sets `NoDevFiles` for a job without GPUs. */
const END_OF_LIST = /^(|-\d*[1-9].*|NoDevFiles|none|void)$/i;

/**
 * Lists the GPUs that CUDA_VISIBLE_DEVICES leaves, by CUDA's rules: the list ends at the first invalid entry, a UUID may be
 * shortened to a unique prefix, and a repeated entry hides every GPU. Indices are nvidia-smi's; see {@link gpuEnvironment}.
 *
 * @throws DeviceError when nvidia-smi fails or hangs, when all visible GPUs are dead, or when CUDA_DEVICE_ORDER makes the indices ambiguous.
 */
export async function listGpus(environment: NodeJS.ProcessEnv, options?: QueryOptions): Promise<GpuSelection> {
  const visible = environment['CUDA_VISIBLE_DEVICES'];
  const entries = visible?.split(',').map((entry) => entry.trim());
  if (entries !== undefined && END_OF_LIST.test(entries[0] ?? '')) return NO_GPUS;
  if (isWindows) {
    const hasDriver = existsSync(join(process.env['SystemRoot'] ?? '', 'System32/nvcuda.dll'));
    return { ...NO_GPUS, problem: hasDriver ? USE_WSL : null };
  }
  const { gpus: installed, dead: allDead } = await surveyGpus(environment, options);
  const numInstalled = installed.length + allDead.length;
  if (entries === undefined || numInstalled === 0) return selectionOf(installed, allDead, numInstalled);
  const [gpus, dead]: [Gpu[], DeadGpu[]] = [[], []];
  for (const entry of entries) {
    if (END_OF_LIST.test(entry)) break;
    const gpu = findGpu(entry, installed, environment);
    // A dead GPU does not tell its UUID, so an unknown one may be its own.
    const deadGpu = allDead.find(({ id }) => id === entry || /^(GPU|MIG)-/.test(entry));
    if (gpu === undefined && deadGpu !== undefined) {
      dead.push(allDead.length === 1 ? deadGpu : { ...deadGpu, id: entry });
      continue;
    }
    if (gpu === undefined) {
      const installedIds = installed.map(({ id }) => id).join(', ');
      const problem = `'${entry}' in CUDA_VISIBLE_DEVICES=${visible} identifies no GPU of this host (${installedIds}), so CUDA ignores it and all later entries.`;
      return { gpus, numInstalled, problem };
    }
    if (gpus.some(({ uuid }) => uuid === gpu.uuid)) {
      const problem = `CUDA_VISIBLE_DEVICES=${visible} names GPU ${gpu.id} twice, so CUDA shows no GPU.`;
      return { gpus: [], numInstalled, problem };
    }
    gpus.push(gpu);
  }
  return selectionOf(gpus, dead, numInstalled);
}

/** Returns the entries of CUDA_VISIBLE_DEVICES, which tell a job's GPUs even while the driver is dead. */
export function namedGpus(environment: NodeJS.ProcessEnv): string[] {
  const entries = `${environment['CUDA_VISIBLE_DEVICES'] ?? ''},`.split(',').map((entry) => entry.trim());
  return entries.slice(
    0,
    entries.findIndex((entry) => END_OF_LIST.test(entry)),
  );
}

/** @throws DeviceError if only dead GPUs are visible, because the CPU must not take their place */
function selectionOf(gpus: readonly Gpu[], deadGpus: readonly DeadGpu[], numInstalled: number): GpuSelection {
  if (deadGpus.length === 0) return { gpus, numInstalled, problem: null };
  const dead = deadGpus.map(({ id }) => id);
  const faults = deadGpus.map(
    ({ id, reason }) => `GPU ${id} on ${hostname()} does not answer, and nvidia-smi says "${reason}".`,
  );
  const problem = `${faults.join(' ')} A reboot may bring it back. ${howToLeaveOut(gpus.map(indexOf))}`;
  if (gpus.length === 0) throw Object.assign(new DeviceError(problem), { fault: 'driver' as const, dead });
  return { gpus, numInstalled, problem, dead };
}

/** Returns what people call a GPU, which also selects it in CUDA_VISIBLE_DEVICES: its index, or a MIG slice's UUID. */
export function indexOf({ uuid, board }: Gpu): string {
  return uuid === board.uuid ? board.index : uuid;
}

/** Finds the GPU that one entry of CUDA_VISIBLE_DEVICES names, by its index, the start of its UUID or a MIG slice's name. */
function findGpu(entry: string, installed: readonly Gpu[], environment: NodeJS.ProcessEnv): Gpu | undefined {
  // A `board` is a physical GPU, which all of its MIG slices share.
  // The older form of a MIG slice's name, MIG-<GPU's UUID>/<GPU instance>/<compute instance>, is not in nvidia-smi's listing.
  const [, boardUuid] = /^MIG-(GPU-[^/]+)\/\d+\/\d+$/.exec(entry) ?? [];
  if (boardUuid !== undefined) {
    const slice = installed.find(({ board, uuid }) => board.uuid === boardUuid && uuid !== boardUuid);
    // Any slice of that GPU stands in. Its profile, such as 3g.20gb, may be another, so it is cut from the name.
    return slice && { ...slice, id: entry, uuid: entry, name: slice.name.replace(/ \S+$/, '') };
  }
  if (/^(GPU|MIG)-/.test(entry)) {
    const uuidOf = (gpu: Gpu): string => (entry.startsWith('GPU-') ? gpu.board.uuid : gpu.uuid);
    const matches = installed.filter((gpu) => uuidOf(gpu).startsWith(entry));
    const [first] = matches;
    const isUniquePrefix = new Set(matches.map(uuidOf)).size === 1;
    return first !== undefined && isUniquePrefix ? { ...first, id: first.uuid } : undefined;
  }
  // CUDA reads the leading digits and ignores the rest of the entry.
  const index = Number.parseInt(entry, 10);
  const gpu = installed.find(({ board }) => Number(board.index) === index);
  const numModels = new Set(installed.map(({ name }) => name)).size;
  if (gpu !== undefined && environment['CUDA_DEVICE_ORDER'] === 'FASTEST_FIRST' && numModels > 1) {
    throw new DeviceError(
      `CUDA_DEVICE_ORDER=FASTEST_FIRST numbers this host's different GPUs in an order that nvidia-smi does not report, so index ${entry} in CUDA_VISIBLE_DEVICES is ambiguous. ` +
        "Unset CUDA_DEVICE_ORDER and use nvidia-smi's indices, or use the UUIDs that 'nvidia-smi -L' prints.",
    );
  }
  return gpu;
}

const USE_WSL =
  "TensorFlow has no GPU build for Windows. To use an NVIDIA GPU, run Circlet in WSL 2 ('wsl --install'). To stay on the CPU, pass --device=cpu.";

/**
 * Applies `--device` to this host. An empty list of GPUs means that the CPU computes.
 *
 * @throws DeviceError when `gpu` finds no GPU, when a mistake in CUDA_VISIBLE_DEVICES leaves none, and as {@link listGpus} does.
 */
export async function chooseGpus(
  device: DeviceChoice,
  environment: NodeJS.ProcessEnv,
  options?: QueryOptions,
): Promise<GpuSelection> {
  if (device === 'cpu') return NO_GPUS;
  if (isWindows && device === 'gpu') throw new DeviceError(USE_WSL);
  // On Windows, `problem` only recommends WSL, so it must not become the error below.
  if (isWindows) return listGpus(environment);
  const selection = await listGpus(environment, options);
  if (selection.gpus.length > 0) return selection;
  if (selection.problem !== null) {
    throw new DeviceError(`${selection.problem} Correct the variable, or pass --device=cpu to compute on the CPU.`);
  }
  if (device === 'auto') return selection;
  const visible = environment['CUDA_VISIBLE_DEVICES'];
  const isHidden = visible !== undefined && END_OF_LIST.test(visible.split(',')[0]?.trim() ?? '');
  throw new DeviceError(
    isHidden
      ? `--device=gpu needs a GPU, but CUDA_VISIBLE_DEVICES='${visible}' hides all of them. Unset the variable, or ask your scheduler for a GPU.`
      : "--device=gpu needs an NVIDIA GPU, but this host shows none. Check that 'nvidia-smi -L' lists one (a container needs --gpus, and a GPU in MIG mode needs a slice), or pass --device=cpu.",
  );
}

/**
 * Returns the variables that make a process see one GPU, or none when `id` is undefined. CUDA numbers GPUs fastest first by
 * default, whereas nvidia-smi numbers them by PCI address, so the order is always set.
 */
export function gpuEnvironment(id: string | undefined): Readonly<Record<string, string>> {
  return { CUDA_VISIBLE_DEVICES: id ?? '', CUDA_DEVICE_ORDER: 'PCI_BUS_ID' };
}
