import { commandLine, formatBytes } from '@circlet/common';
import { HAS_PROC, withLimits } from '@circlet/common/system';
import { howToLeaveOut } from '@circlet/tensorflow/internal';
import { check, type Finding } from '../finding.ts';
import { grouped } from '../grouped.ts';
import type { MemoryProbe, Probed, TensorflowProbe } from './worker-probe.ts';

/** The result of trying TensorFlow on one device. */
export interface DeviceProbe {
  /** The GPU's entry in CUDA_VISIBLE_DEVICES, or null for the CPU. */
  readonly gpu: string | null;
  readonly probed: Probed<TensorflowProbe>;
}

/** Returns one finding for all working devices, and one for each distinct problem. */
export function tensorflowFindings(probes: readonly DeviceProbe[]): Finding[] {
  const tensorflow = check('tensorflow');
  const working = probes.flatMap(({ gpu, probed }) =>
    'found' in probed && seesDevice(gpu, probed.found) ? probed.found : [],
  );
  const workingIds = probes.flatMap(({ gpu, probed }) =>
    'found' in probed && working.includes(probed.found) ? (gpu ?? []) : [],
  );
  const leaveOut = workingIds.length === 0 ? '' : `. ${howToLeaveOut(workingIds)}`;
  const problems = grouped(
    probes.flatMap(({ gpu, probed }) => {
      const problem = problemOf(gpu, probed, working.length > 0);
      return problem === null ? [] : [[problem, gpu] as const];
    }),
  );
  return [
    ...[...problems].map(([problem, gpuIds]) =>
      tensorflow.error(gpuIds[0] === null ? problem : `GPU ${gpuIds.join(', ')}: ${problem}${leaveOut}`),
    ),
    ...(working[0] === undefined ? [] : [tensorflow.ok(describe(working[0], working))]),
  ];
}

function seesDevice(gpu: string | null, { gpus: numGpus }: TensorflowProbe): boolean {
  return gpu === null || numGpus > 0;
}

/** Describes a device's problem and its remedy, or returns null if the device works. */
function problemOf(gpu: string | null, probed: Probed<TensorflowProbe>, othersWork: boolean): string | null {
  const remedy = (generalRemedy: string): string =>
    othersWork ? "other devices work, so look for this one in the kernel's log" : generalRemedy;
  if ('failed' in probed) {
    const { code, message } = probed.failed;
    const limited = namingLimits(message);
    if (limited !== null) return `TensorFlow does not compute: ${limited}`;
    // Circlet's own errors already include a remedy.
    if (code.startsWith('CIRCLET_')) return oneSentence(message);
    return `TensorFlow does not compute: ${oneSentence(message)}; ${remedy(`install it again with ${commandLine('install')}`)}`;
  }
  return seesDevice(gpu, probed.found)
    ? null
    : 'TensorFlow does not see the GPUs that nvidia-smi shows; ' +
        `${remedy(`install the libraries for GPUs with ${commandLine('install')} --flavour=gpu`)}`;
}

function describe({ version, directory, gpus: numGpus }: TensorflowProbe, all: readonly TensorflowProbe[]): string {
  const device = numGpus === 0 ? 'the CPU' : `${all.length} GPU${all.length === 1 ? '' : 's'}`;
  const seconds = Math.max(...all.map((one) => one.seconds)).toFixed(1);
  const isBf16Native = all.every((one) => one.isBf16Native);
  return `TensorFlow ${version} computes on ${device} after ${seconds} s, bf16 ${isBf16Native ? 'native' : 'emulated'}, from ${directory}`;
}

/** Judges the all-reduce between two workers of this host. `shmBytes` is the size of /dev/shm, or null without one. */
export function memoryFinding(probed: Probed<MemoryProbe>, shmBytes: number | null): Finding {
  const shared = check('shared memory');
  const size = shmBytes === null ? '' : `; /dev/shm (${formatBytes(shmBytes)}) is not used`;
  if ('failed' in probed) {
    const { message } = probed.failed;
    const remedy = 'check that no seccomp profile or limit on locked files denies them sockets or memory';
    const problem = namingLimits(message) ?? `${oneSentence(message)}; ${remedy}`;
    return shared.error(`two workers of this host cannot form a process group: ${problem}`);
  }
  const { sharesMemory, bytesPerSecond } = probed.found;
  const rate = `${formatBytes(bytesPerSecond)}/s`;
  if (!HAS_PROC) return shared.ok(`it needs Linux, so two workers all-reduce through sockets at ${rate}`);
  return sharesMemory
    ? shared.ok(`two workers of this host all-reduce through shared memory at ${rate}${size}`)
    : shared.warning(
        `two workers of this host cannot map each other's memory, so they all-reduce through sockets at ${rate}; ` +
          'run them as one user, in one PID namespace, on a kernel that lets them open /proc/PID/fd',
      );
}

/** Returns a probe's error with the limits that may have caused it, or null if there are none. */
function namingLimits(message: string): string | null {
  const text = withLimits(oneSentence(message), [message]);
  return text === oneSentence(message) ? null : text;
}

function oneSentence(message: string): string {
  return (message.trim().split('\n')[0] ?? '').replace(/\.$/, '');
}
