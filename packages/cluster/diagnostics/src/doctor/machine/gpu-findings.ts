import { formatBytes } from '@circlet/common';
import { gpuHasBf16, type GpuSelection } from '@circlet/tensorflow/hardware';
import { howToLeaveOut } from '@circlet/tensorflow/internal';
import { check, type Finding } from '../finding.ts';
import type { GpuFacts } from './gpu-facts.ts';

const gpu = check('gpu');

/** The doctor warns if other processes use more than this fraction of a GPU's memory. */
const MAX_USED_FRACTION = 0.1;

/**
 * Returns the doctor's findings for the GPUs that training would use.
 *
 * @param gpus - All GPUs of this host.
 * @param visible - The GPUs that CUDA_VISIBLE_DEVICES selects.
 */
export function gpuFindings(
  gpus: readonly GpuFacts[],
  nvidiaSmiError: string | null,
  visible: Pick<GpuSelection, 'gpus' | 'problem' | 'dead'>,
): Finding[] {
  if (nvidiaSmiError !== null) return [gpu.error(nvidiaSmiError)];
  if (gpus.length === 0 && visible.problem !== null)
    return [(visible.dead === undefined ? gpu.warning : gpu.error)(visible.problem)];
  if (gpus.length === 0) return [gpu.ok('there is no NVIDIA GPU, so training uses the CPU')];
  const used = gpus.filter(({ index }) => visible.gpus.some(({ board: physicalGpu }) => physicalGpu.index === index));
  const problems = visible.problem === null ? [] : [gpu.error(visible.problem)];
  if (used.length + problems.length === 0)
    return [gpu.ok(`none of ${gpus.length} GPUs is visible, so training uses the CPU`)];
  return [...used.map((one) => findingOf(one, used)), ...duplicates(used), ...problems];
}

function findingOf(
  { index, name, driver, memoryBytes, freeBytes, capability, processes }: GpuFacts,
  all: readonly GpuFacts[],
): Finding {
  const memory = memoryBytes === 0 ? 'memory unknown' : `${formatBytes(freeBytes)} of ${formatBytes(memoryBytes)} free`;
  const what = `GPU ${index}: ${name}, driver ${driver}, ${memory}`;
  const leaveOut = howToLeaveOut(all.map((other) => other.index).filter((other) => other !== index));
  if (processes.length > 0) {
    const who = processes.map(({ pid, name: program }) => `${program} (pid ${pid})`).join(', ');
    return gpu.warning(
      `${what}; ${who} ${processes.length === 1 ? 'computes' : 'compute'} on it, so stop that or do without this GPU. ${leaveOut}`,
    );
  }
  if (freeBytes < (1 - MAX_USED_FRACTION) * memoryBytes) {
    return gpu.warning(
      `${what}; the process that uses the rest is not visible here (another container, or a process that died). ` +
        `Run nvidia-smi on the host itself. ${leaveOut}`,
    );
  }
  if (memoryBytes > 0 && all.some((other) => other.memoryBytes >= 2 * memoryBytes))
    return gpu.warning(`${what}; it is much smaller than others, and would limit them. ${leaveOut}`);
  return gpu.ok(`${what}, bf16 ${gpuHasBf16(Number(capability)) ? 'native' : 'emulated: fp32 is faster'}`);
}

/** Reports a GPU that appears under two indices, as in some containers, because two workers would share it. */
function duplicates(gpus: readonly GpuFacts[]): Finding[] {
  return gpus.flatMap(({ uuid, index }, at) => {
    const first = gpus.findIndex((other) => other.uuid === uuid);
    if (first === at) return [];
    const pair = `GPU ${gpus[first]?.index} and GPU ${index}`;
    return [gpu.error(`${pair} are the same device (${uuid}); name each once in CUDA_VISIBLE_DEVICES`)];
  });
}
