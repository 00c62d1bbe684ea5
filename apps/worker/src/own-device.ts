import { CircletError } from '@circlet/common';
import type { ControlBodies } from '@circlet/protocol';
import {
  DeviceError,
  type GpuSelection,
  hasNativeBf16,
  listGpus,
  runNvidiaSmi,
  selectDevice,
  selectedDevice,
  type SelectOptions,
} from '@circlet/tensorflow/hardware';
import { howToLeaveOut, indexOf } from '@circlet/tensorflow/internal';

/** What a training worker tells its coordinator about its device. */
export interface OwnDevice {
  readonly hardware: NonNullable<ControlBodies['join']['hardware']>;
  /** A worker whose GPU is dead joins only to report this, so that the run need not wait for it. */
  readonly fault?: Error;
}

class DeadGpuError extends CircletError {
  readonly code = 'CIRCLET_WORKER_GPU_UNUSABLE';
  readonly fault = 'driver';
}

/**
 * Selects this worker's device.
 *
 * @param hostGpus - If the worker's parent has assigned it a GPU, these are all GPUs that the parent has assigned.
 * @throws as `selectDevice` does
 */
export async function takeDevice(
  choice: string,
  options: SelectOptions,
  hostGpus: readonly string[] | undefined,
): Promise<OwnDevice> {
  const assigned = process.env['CUDA_VISIBLE_DEVICES'] ?? '';
  // The advice must name the host's other GPUs, which this process does not see.
  const listHost = (): Promise<GpuSelection | null> =>
    listGpus({ ...process.env, CUDA_VISIBLE_DEVICES: hostGpus?.join() }).catch(() => null);
  try {
    await selectDevice(choice, options);
  } catch (error) {
    if (hostGpus === undefined || !(error instanceof DeviceError) || error.fault !== 'driver') throw error;
    const ofHost = error.dead && (await listHost());
    const gpu = { index: error.dead?.[0] ?? assigned, freeMib: -1, howToLeaveOut: '' };
    // A dead GPU must not lower the run's precision.
    return {
      hardware: { device: 'gpu', nativeBf16: true, gpu },
      fault: new DeadGpuError(ofHost?.problem ?? error.message),
    };
  }
  const { gpu = null, choices = [] } = selectedDevice() ?? {};
  if (gpu === null) return { hardware: { device: 'cpu', nativeBf16: hasNativeBf16([]) } };
  const index = indexOf(gpu);
  // Beside a dead GPU, the others go by their UUIDs, which are turned into indices again.
  const indices = hostGpus === undefined || gpu.id === index ? hostGpus : (await listHost())?.gpus.map(indexOf);
  const others = (indices ?? choices).filter((id) => id !== index);
  const facts = { index, freeMib: (await freeMibOf(gpu.uuid)) ?? -1, howToLeaveOut: howToLeaveOut(others) };
  return { hardware: { device: 'gpu', nativeBf16: hasNativeBf16([gpu]), gpu: facts } };
}

/** Returns null if nvidia-smi does not tell a GPU's free memory. */
export async function freeMibOf(uuid: string): Promise<number | null> {
  const query = [`--id=${uuid}`, '--query-gpu=memory.free', '--format=csv,noheader,nounits'];
  const text = await runNvidiaSmi(query, process.env, {}).catch(() => '');
  const [mib] = /^\s*\d+\s*$/m.exec(text) ?? [];
  return mib === undefined ? null : Number(mib);
}
