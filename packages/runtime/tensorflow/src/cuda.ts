import koffi from 'koffi';
import { OperationError } from './errors.ts';
import { compareVersions } from './install/platform.ts';
import { tryOr } from './try-or.ts';

/** What CUDA's own libraries report in this process. nvidia-smi can differ, for example under a forward-compatibility package. */
export interface CudaFacts {
  /** The newest CUDA release that the driver supports, such as `12.8`. */
  readonly driverCuda: string;
  /** The first visible GPU's compute capability, such as 9.0. */
  readonly capability: number;
  /** cuDNN's version, such as `9.10.2`. */
  readonly cudnn: string;
}

/** These are CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MAJOR and _MINOR of cuda.h. */
const CAPABILITY_ATTRIBUTES = [75, 76] as const;

/** From this capability on, the driver compiles all of TensorFlow's kernels from PTX. At 9.0 it compiles most, and below none. */
const FIRST_PTX_CAPABILITY = 10;

/** The first CUDA release, and its driver, that can compile TensorFlow's PTX for the GPUs from a capability on. */
const NEEDED_DRIVERS = [
  { capability: FIRST_PTX_CAPABILITY, cuda: '12.8', driver: 570 },
  { capability: 9, cuda: '12.5', driver: 555 },
];

/** Asks the driver and cuDNN. Call this only after TensorFlow has found a GPU, because it has then opened both libraries. */
export function cudaFacts(): CudaFacts {
  const driver = koffi.load('libcuda.so.1');
  const read = (name: string, ...inputs: readonly number[]): number => {
    const result = new Int32Array(1);
    driver.func(name, 'int', ['void *', ...inputs.map(() => 'int')])(result, ...inputs);
    return result[0] as number;
  };
  const version = read('cuDriverGetVersion');
  const device = read('cuDeviceGet', 0);
  const capability = CAPABILITY_ATTRIBUTES.map((attribute) => read('cuDeviceGetAttribute', attribute, device));
  const cudnn = Number(koffi.load('libcudnn.so.9').func('cudnnGetVersion', 'size_t', [])());
  return {
    driverCuda: `${Math.floor(version / 1000)}.${Math.floor((version % 1000) / 10)}`,
    capability: Number(capability.join('.')),
    cudnn: `${Math.floor(cudnn / 10_000)}.${Math.floor((cudnn % 10_000) / 100)}.${cudnn % 100}`,
  };
}

const TF_UNAVAILABLE = 14;

/**
 * Opens and closes the first visible GPU. TensorFlow would abort the process for one that is full, faulty or reserved. It
 * reports a missing driver or GPU itself.
 *
 * @throws OperationError
 */
export function assertGpuOpens(): void {
  const driver = tryOr(() => koffi.load('libcuda.so.1'), null);
  if (driver === null) return;
  const call = (declaration: string, ...args: unknown[]): number =>
    driver.func(`int ${declaration}`)(...args) as number;
  const device = new Int32Array(1);
  if (call('cuInit(int)', 0) !== 0 || call('cuDeviceGet(void *, int)', device, 0) !== 0) return;
  const status = call('cuDevicePrimaryCtxRetain(void *, int)', new BigUint64Array(1), device[0]);
  if (status === 0) return void call('cuDevicePrimaryCtxRelease_v2(int)', device[0]);
  const text: (string | null)[] = [null];
  call('cuGetErrorString(int, _Out_ const char **)', status, text);
  throw new OperationError(
    'CUDA cannot open the GPU',
    TF_UNAVAILABLE,
    `${text[0] ?? 'unknown error'} (error ${status})`,
    null,
  );
}

/** Returns why the driver cannot run the kernels of the TensorFlow that Circlet installs, or null. */
export function driverProblem({ capability, driverCuda }: CudaFacts): string | null {
  const needed = NEEDED_DRIVERS.find((each) => capability >= each.capability);
  if (needed === undefined || compareVersions(driverCuda, needed.cuda) >= 0) return null;
  return (
    `NVIDIA's driver supports CUDA ${driverCuda}, but on a GPU of compute capability ${capability.toFixed(1)} TensorFlow needs CUDA ${needed.cuda}. ` +
    `Update the driver to ${needed.driver} or later, or put NVIDIA's package cuda-compat on LD_LIBRARY_PATH.`
  );
}

/** Returns a note about the wait for the driver to compile kernels, or null on a GPU where that wait is short. */
export function compilationNote({ capability }: CudaFacts): string | null {
  if (capability < FIRST_PTX_CAPABILITY) return null;
  return (
    `on a GPU of compute capability ${capability.toFixed(1)} the driver compiles TensorFlow's kernels on first use, ` +
    'so the first step can take minutes; later runs take them from CUDA_CACHE_PATH (default ~/.nv/ComputeCache)'
  );
}
