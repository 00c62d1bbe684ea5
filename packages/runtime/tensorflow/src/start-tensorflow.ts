import { availableParallelism } from 'node:os';
import { commandLine, programPath, readable } from '@circlet/common';
import { runNode } from '@circlet/common/internal';
import { gpusOf, type Runtime, startRuntime } from './runtime.ts';
import { isCpuBuild, locateRuntime, type RuntimeLocation } from './install/location.ts';
import type { Gpu } from './hardware/nvidia-smi.ts';
import { gpuHasBf16 } from './hardware/bf16.ts';
import { GpuUnusableError } from './errors.ts';
import { selectedDevice } from './hardware/select-device.ts';

export interface StartOptions {
  /** The folder with TensorFlow's shared libraries. */
  readonly directory: string;
  /** The intra-op threads, as in `torch.set_num_threads`. Default: this process's share of the host's cores. */
  readonly threads: number | undefined;
  readonly deterministic?: boolean;
  readonly tf32?: boolean;
  readonly timestampedAllocator?: boolean | undefined;
}

/**
 * One thread launches a GPU's kernels while another serves the queues of the collective ops. TensorFlow's default of
 * one for each core only adds wake-ups.
 */
const GPU_INTER_OP_THREADS = 2;

const DIAGNOSIS_TIMEOUT_MS = 120_000;
const MAX_LOG_LINES = 8;

/** Finds the TensorFlow build for the selected device. @throws RuntimeMissingError */
export function locateTensorflow(): RuntimeLocation {
  // `gpu` is null if the CPU was selected. If nothing was selected, the choice is left to TensorFlow.
  return locateRuntime(undefined, { forCpu: selectedDevice()?.gpu === null });
}

/**
 * Starts TensorFlow on the selected device. TensorFlow itself falls back to the CPU without a word; this function never does.
 *
 * @throws GpuUnusableError with TensorFlow's own reason, and as `startRuntime` does.
 */
export function startTensorflow(options: StartOptions): Runtime {
  const { directory, threads, deterministic, tf32, timestampedAllocator } = options;
  const device = selectedDevice();
  const gpu = device?.gpu ?? null;
  // By default TensorFlow starts a thread for every core that it may run on, whatever the cgroup's quota.
  // That default (undefined) is kept only if this process's share is all of those cores.
  const intraOpThreads = threads ?? (device?.cores === availableParallelism() ? undefined : device?.cores);
  let runtime: Runtime;
  try {
    runtime = startRuntime({
      directory,
      ...(intraOpThreads === undefined ? {} : { intraOpThreads }),
      ...(gpu === null ? {} : { interOpThreads: GPU_INTER_OP_THREADS }),
      ...(deterministic === true ? { deterministic } : {}),
      ...(tf32 === true && mayUseTf32() ? { tf32 } : {}),
      ...(gpu !== null && timestampedAllocator === true ? { timestampedAllocator } : {}),
      ...(gpu === null || gpuHasBf16(gpu.capability) ? {} : { emulateBf16: true }),
    });
  } catch (cause) {
    const { code, message } = cause as Error & { readonly code?: string };
    if (gpu === null || code !== 'CIRCLET_TENSORFLOW_OPERATION') throw cause;
    throw Object.assign(new GpuUnusableError(gpu, message, remedyFor(message), { cause }), { fault: 'driver' });
  }
  if (gpu !== null && gpusOf(runtime).length === 0) throw diagnose(gpu, directory);
  return runtime;
}

/**
 * Tells whether the GPU has TF32 and NVIDIA_TF32_OVERRIDE allows it. Unless TF32 was requested, `startRuntime` gives
 * that variable the default 0, which forbids it.
 */
export function mayUseTf32(): boolean {
  // The GPUs that have bf16 are the ones that have TF32.
  return gpuHasBf16(selectedDevice()?.gpu?.capability ?? null) && process.env['NVIDIA_TF32_OVERRIDE'] !== '0';
}

/** Says why TensorFlow does not see a GPU. Tests replace `ask`. */
export function diagnose(gpu: Gpu, directory: string, ask: typeof runNode = runNode): GpuUnusableError {
  if (isCpuBuild(directory)) {
    const reason = `${directory} holds the CPU build of TensorFlow`;
    return new GpuUnusableError(gpu, reason, gpuBuildRemedy());
  }
  // TensorFlow looks for GPUs only once in a process, and this process has silenced its log. So a child process starts
  // TensorFlow again with full logging.
  const answer = ask([programPath('worker'), 'tensorflow-log', directory], {
    stdio: ['ignore', 'ignore', 'pipe'],
    env: { ...process.env, TF_CPP_MIN_LOG_LEVEL: '0', TF_CPP_VMODULE: 'dso_loader=1' },
    timeout: DIAGNOSIS_TIMEOUT_MS,
    killSignal: 'SIGKILL',
  });
  if (answer === null) {
    const error = new GpuUnusableError(
      gpu,
      'a second start hung or was killed, so the reason is unknown',
      'Check the driver with nvidia-smi, and try again',
    );
    return Object.assign(error, { fault: 'driver' });
  }
  const lines = gpuProblemsIn(answer.stderr);
  if (lines.length === 0) {
    const reason = `it logs no reason, as is usual for a build without CUDA (${directory})`;
    return new GpuUnusableError(gpu, reason, gpuBuildRemedy());
  }
  const log = lines.join(' | ');
  const error = new GpuUnusableError(gpu, `its log says "${log}"`, remedyFor(log));
  // The driver is installed but does not start, which a reboot or another node may cure.
  const isDriverDead = log.includes('cuInit') && !/libcuda\.so|cuda drivers/.test(log);
  return isDriverDead ? Object.assign(error, { fault: 'driver' }) : error;
}

/** Picks the warnings, the errors and the notes about unusable libraries and GPUs out of TensorFlow's log. */
function gpuProblemsIn(log: string): string[] {
  // A line is "[date time: ]<severity> … file.cc:12] text", with the severity Info, Warning, Error or Fatal.
  const problems = [...log.matchAll(/^(?:[\d-]+ [\d:.]+: )?([IWEF])[\d ][^\]\n]*\] (.*)$/gm)]
    .filter(([, severity, text = '']) => severity !== 'I' || /^(Could not (load|find)|Ignoring visible)/.test(text))
    .map(([, , text = '']) => readable(text.replace(/; LD_LIBRARY_PATH:.*|\. Please make sure .*/, ''), 400));
  return [...new Set(problems)].slice(0, MAX_LOG_LINES);
}

function remedyFor(log: string): string {
  if (/libcuda\.so|cuda drivers|cuInit|driver version/i.test(log)) {
    return "Repair or update NVIDIA's driver (a container needs NVIDIA_DRIVER_CAPABILITIES=compute,utility)";
  }
  if (/dynamic library|dlopen/.test(log)) {
    return `Put the missing library on LD_LIBRARY_PATH, or delete that TensorFlow installation and run '${commandLine('install')} --flavour=gpu'`;
  }
  return /memory|busy|unavailable/i.test(log)
    ? 'Stop the programs that nvidia-smi shows on this GPU, or choose another one with CUDA_VISIBLE_DEVICES'
    : `Run '${commandLine('doctor')}', or choose another GPU with CUDA_VISIBLE_DEVICES`;
}

function gpuBuildRemedy(): string {
  if (process.arch !== 'x64') {
    return `TensorFlow publishes no GPU build for ${process.arch}. Select one that was built with CUDA by '${commandLine('install')} --dir=FOLDER' or '--from-python'`;
  }
  const unset = locateTensorflow().source === 'named' ? 'Unset CIRCLET_TENSORFLOW_DIR and run' : 'Run';
  return `${unset} '${commandLine('install')} --flavour=gpu' (it also works on a login node without a GPU)`;
}
