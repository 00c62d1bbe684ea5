import { delimiter, join } from 'node:path';
import type { Installation } from './install.ts';

/** The simulated host. */
export interface NullGpuOptions {
  /** The number of GPUs, from 0 to 16. Default: 1. */
  readonly gpus?: number;
  /** The memory of each GPU in GiB. The last size also holds for all further GPUs. Default: 80. */
  readonly memoryGiB?: readonly number[];
  /** The memory that other programs use on each GPU. Default: 0. */
  readonly usedMiB?: number;
  /** Memory that is reported as free but cannot be allocated, as if another program took it after the start. Default: 0. */
  readonly hiddenMiB?: number;
  /**
   * Load NVIDIA's real cuBLAS, cuDNN and other libraries from the GPU installation, as on a host that has only a driver.
   * TensorFlow then discovers devices and copies memory, but cannot run those libraries' kernels. Default: false.
   */
  readonly driverOnly?: boolean;
  /** Default: `580.65.06`. */
  readonly driverVersion?: string;
  /** Default: `9.0`. */
  readonly computeCapability?: string;
  /** The CUresult with which cuInit fails while nvidia-smi still lists the GPUs, for example 803 for a mismatched driver. */
  readonly initError?: number;
  /** The index of a GPU that has fallen off the bus, so that nvidia-smi fails whenever it is asked about that one. */
  readonly lostGpu?: number;
  /** The index of a GPU that another program has filled, so that CUDA cannot open it. */
  readonly fullGpu?: number;
  /** The minor version of cuDNN 9. Default: 10. */
  readonly cudnnMinor?: number;
  /** The index of the GPU that CUDA enumerates first unless CUDA_DEVICE_ORDER is PCI_BUS_ID. Default: 0. */
  readonly fastestGpu?: number;
  /** Hosts with different numbers have different UUIDs, so their workers do not compete for GPUs. Default: 0. */
  readonly host?: number;
  /**
   * For timing the host: copies and memsets of 64 KiB or more are only logged, and TensorFlow uses its caching allocator, as on a
   * real GPU. Tensors then hold arbitrary bytes, and no copy arrives late. Default: false.
   */
  readonly timing?: boolean;
  /**
   * XLA autotunes and records CUDA graphs, as it does on a user's GPU. Default: false, so that XLA compiles faster and
   * the log names each kernel.
   */
  readonly xlaDefaults?: boolean;
  /** A call that always fails with this CUresult. `cuLaunchKernel` stands for all launches of single kernels. */
  readonly failingCall?: { readonly name: 'cuLaunchKernel' | 'cuGraphInstantiate'; readonly status: number };
  /** An existing folder in which each process writes its log. Default: nothing is logged. */
  readonly logFolder?: string;
}

/** These flags turn off XLA's CUDA graphs and its autotuning. */
export const XLA_FLAGS = '--xla_gpu_enable_command_buffer= --xla_gpu_autotune_level=0';

/** Returns the variables that put a new process, and every process that it starts, on the null GPU. */
export function nullGpuEnvironment(installation: Installation, options: NullGpuOptions = {}): Record<string, string> {
  const { cacheHome, build } = installation;
  const { failingCall } = options;
  const prepend = (folder: string, variable: string): string =>
    [join(build, folder), ...(process.env[variable] ?? '').split(delimiter)]
      // If this process runs on the null GPU itself, its libraries must not stand in for the real ones.
      .filter((entry, position) => position === 0 || (entry !== '' && !entry.startsWith(cacheHome)))
      .join(delimiter);
  return {
    PATH: prepend('bin', 'PATH'),
    LD_LIBRARY_PATH: prepend(options.driverOnly === true ? 'driver' : 'all', 'LD_LIBRARY_PATH'),
    XDG_CACHE_HOME: cacheHome,
    CIRCLET_TENSORFLOW_DIR: '',
    // TensorFlow's default allocator reuses memory, so a kernel's output would hold the bytes of some earlier tensor.
    // This one asks the driver for each tensor, and the null GPU's new memory is zero.
    TF_GPU_ALLOCATOR: options.timing === true ? '' : 'cuda_malloc',
    // TensorFlow guards the buffers of cuDNN's autotuning with a pattern that only a kernel can check.
    TF_DISABLE_RZ_CHECK: '1',
    XLA_FLAGS: options.xlaDefaults === true ? '' : XLA_FLAGS,
    NULL_GPU_HOME: cacheHome,
    NULL_GPU_COUNT: String(options.gpus ?? ''),
    NULL_GPU_MEMORY: options.memoryGiB?.join() ?? '',
    NULL_GPU_USED_MIB: String(options.usedMiB ?? ''),
    NULL_GPU_HIDDEN_MIB: String(options.hiddenMiB ?? ''),
    NULL_GPU_DRIVER: options.driverVersion ?? '',
    NULL_GPU_CAPABILITY: options.computeCapability ?? '',
    NULL_GPU_INIT_ERROR: String(options.initError ?? ''),
    NULL_GPU_LOST: String(options.lostGpu ?? ''),
    NULL_GPU_FULL: String(options.fullGpu ?? ''),
    NULL_GPU_CUDNN_MINOR: String(options.cudnnMinor ?? ''),
    NULL_GPU_FASTEST: String(options.fastestGpu ?? ''),
    NULL_GPU_HOST: String(options.host ?? ''),
    NULL_GPU_TIMING: options.timing === true ? '1' : '',
    NULL_GPU_FAILING_CALL: failingCall === undefined ? '' : `${failingCall.name}:${failingCall.status}`,
    NULL_GPU_LOG: options.logFolder ?? '',
  };
}
