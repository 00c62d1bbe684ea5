import { openLibrary } from './c-api/library.ts';
import type { LogLevel } from './c-api/log-level.ts';
import type { CApi, Pointer } from './c-api/declarations.ts';
import { maxBlockedThreads, threadBudget, type ThreadBudget } from './compile/thread-budget.ts';
import { encodeConfigProto, checkSessionOptions, type SessionOptions } from './config-proto.ts';
import { assertGpuOpens, cudaFacts, driverProblem } from './cuda.ts';
import { cudnnProblem } from './cuda-libraries.ts';
import { bundledCompiler, preferBundledCompiler } from './cuda-compiler.ts';
import { DeviceError, RuntimeStartedError } from './errors.ts';
import { processorHasBf16 } from './hardware/bf16.ts';
import { locateRuntime } from './install/location.ts';
import { selectedDevice } from './hardware/select-device.ts';
import { enableXlaCache } from './xla-cache.ts';
import { checked } from './status.ts';
import { tryOr } from './try-or.ts';

export interface RuntimeOptions extends SessionOptions {
  /** The folder with TensorFlow's shared libraries. By default, `locateRuntime` finds it. */
  readonly directory?: string;
  /** Lets GPUs round the operands of float32 products to a 10-bit mantissa (TF32). Default: false. */
  readonly tf32?: boolean;
  /**
   * Computes bf16 graphs in fp32, on operands rounded to bf16. This is the default without a GPU or a CPU with bf16
   * arithmetic, because TensorFlow's bf16 is some ten times slower than its fp32 there
   * (docs/contribute/design-notes.md#mixed-precision).
   */
  readonly emulateBf16?: boolean;
  /** Makes ops give the same bits in every run, as CPU kernels do anyway, or fail if they cannot. Default: false. */
  readonly deterministic?: boolean;
  /** The level below which TensorFlow's C++ code prints nothing to stderr. Default: TF_CPP_MIN_LOG_LEVEL, or else 3. */
  readonly logLevel?: LogLevel;
}

export interface Device {
  /** For example `/job:localhost/replica:0/task:0/device:GPU:0`. */
  readonly name: string;
  readonly type: string;
  /** How much TensorFlow may allocate on a GPU: the memory that was free at the start, less a reserve for CUDA. */
  readonly memoryBytes?: number;
}

/** Returns the GPUs that TensorFlow has found. Graphs run on the first one, or on the CPU if there is none. */
export function gpusOf({ devices }: Pick<Runtime, 'devices'>): readonly Device[] {
  return devices.filter(({ type }) => type === 'GPU');
}

let hasOneDnnOps: boolean | undefined;

/** Tells whether oneDNN is turned on, and this build of TensorFlow has its ops. */
export function usesOneDnn({ api, context }: Runtime): boolean {
  if (process.arch !== 'x64' || process.env['TF_ENABLE_ONEDNN_OPTS'] !== '1') return false;
  const createOneDnnOp = (): boolean => {
    api.TFE_DeleteOp(checked(api, 'oneDNN', (status) => api.TFE_NewOp(context, '_MklLayerNorm', status)));
    return true;
  };
  hasOneDnnOps ??= tryOr(createOneDnnOp, false);
  return hasOneDnnOps;
}

/** The TensorFlow library of this process, and its one eager context. */
export interface Runtime {
  readonly api: CApi;
  readonly context: Pointer;
  readonly version: string;
  readonly devices: readonly Device[];
  /** The serialized ConfigProto. A function call needs it as an attribute, because the context's does not apply. */
  readonly configProto: Uint8Array;
  readonly options: RuntimeOptions;
  /** Whether bf16 graphs are computed in fp32, on operands rounded to bf16. */
  readonly emulatesBf16: boolean;
  /** Whether XLA would use TF32 against the options, because the GPU has it and this build of TensorFlow cannot turn it off. */
  readonly hasUnwantedTf32?: boolean;
  /** Limits how many libuv threads the graphs of this process may block together. */
  readonly threadBudget: ThreadBudget;
  /** The TensorFlow handles that cancel the graphs which are running now, each of which blocks a thread. */
  readonly blocking: Set<Pointer>;
}

/** GPUs have TF32 from this compute capability (Ampere) on. */
const FIRST_TF32_CAPABILITY = 8;

let started: Runtime | undefined;

/**
 * Starts TensorFlow. A process has one runtime, because the library keeps its thread pools and devices in global state.
 * A second call with the same options returns the first runtime.
 *
 * @throws RuntimeOptionsError naming every option out of its range
 * @throws RuntimeMissingError when no directory is given and TensorFlow is not installed
 * @throws RuntimeLoadError when the libraries cannot be opened
 * @throws DeviceError when the driver or the user's cuDNN is too old for TensorFlow
 * @throws RuntimeStartedError when it already runs with other options
 */
export function startRuntime(options: RuntimeOptions): Runtime {
  if (started !== undefined) {
    if (JSON.stringify(started.options) !== JSON.stringify(options)) {
      throw new RuntimeStartedError(started.options, options);
    }
    return started;
  }
  checkSessionOptions(options);
  setEnvironment(options);
  const directory = options.directory ?? locateRuntime().directory;
  preferBundledCompiler(directory);
  const { api, version, allowTf32 } = openLibrary(directory, effectiveLogLevel(options));
  // Only NVIDIA's libraries read NVIDIA_TF32_OVERRIDE. The matrix products that XLA generates obey TensorFlow's own switch.
  const wantsTf32 = options.tf32 === true && process.env['NVIDIA_TF32_OVERRIDE'] !== '0';
  // This sets the switch, and returns false if the build has none.
  const hasTf32Switch = allowTf32(wantsTf32);
  const gpu = selectedDevice()?.gpu;
  enableXlaCache(
    version,
    /* cache: the default folder */ undefined,
    gpu == null ? undefined : { ...gpu, tf32: wantsTf32, directory },
  );
  const blockingThreads = threadBudget(maxBlockedThreads(process.env['UV_THREADPOOL_SIZE']));
  // A GPU's ops form a chain, so a spinning thread only takes the next one from the thread that has its data in the cache.
  const expectsGpu = gpu === undefined ? bundledCompiler(directory) !== null : gpu !== null;
  if (expectsGpu) assertGpuOpens();
  const configProto = encodeConfigProto({ threadsSpin: !expectsGpu, ...options });
  const contextOptions = api.TFE_NewContextOptions();
  const context = checked(api, 'TFE_NewContext', (status) => {
    api.TFE_ContextOptionsSetConfig(contextOptions, configProto, configProto.length, status);
    return api.TFE_NewContext(contextOptions, status);
  });
  api.TFE_DeleteContextOptions(contextOptions);
  const devices = listDevices(api, context);
  const cuda = gpusOf({ devices }).length > 0 ? cudaFacts() : null;
  if (cuda !== null) {
    // A user's own build of TensorFlow may have machine code for the GPU.
    const ofDriver = bundledCompiler(directory) === null ? null : driverProblem(cuda);
    const problem = ofDriver ?? cudnnProblem(cuda.cudnn, { version, directory }, process.env);
    if (problem !== null) throw new DeviceError(problem);
  }
  started = {
    api,
    context,
    version,
    devices,
    emulatesBf16: options.emulateBf16 ?? (cuda === null && !processorHasBf16()),
    hasUnwantedTf32: !wantsTf32 && !hasTf32Switch && (cuda?.capability ?? 0) >= FIRST_TF32_CAPABILITY,
    configProto,
    options,
    threadBudget: blockingThreads,
    blocking: new Set(),
  };
  cancelAtExit(started);
  return started;
}

/** Cancels running graphs at exit. Node joins its pool threads then, so a graph waiting for peers would hang it. */
function cancelAtExit({ api, blocking }: Runtime): void {
  process.once('exit', () => blocking.forEach((cancellation) => api.TFE_CancellationManagerStartCancel(cancellation)));
}

/** Sets the options that TensorFlow and CUDA read only from the environment. A user's values win over defaults. */
function setEnvironment({ xla, tf32, deterministic }: RuntimeOptions): void {
  if (xla === true) {
    // Without this flag, automatic clustering applies only to GPUs.
    process.env['TF_XLA_FLAGS'] = `${process.env['TF_XLA_FLAGS'] ?? ''} --tf_xla_cpu_global_jit`.trim();
  }
  // XLA would otherwise skip roundings to 16 bits, and then store such activations in float32. A value that does not
  // begin with a dash names a file of flags.
  const xlaFlags = (process.env['XLA_FLAGS'] ?? '').trim();
  if (/^(-|$)/.test(xlaFlags) && !xlaFlags.includes('xla_allow_excess_precision')) {
    process.env['XLA_FLAGS'] = `${xlaFlags} --xla_allow_excess_precision=false`.trim();
  }
  if (process.arch === 'x64') {
    // TensorFlow leaves oneDNN off on CPUs without AVX512-VNNI. Convolutions gain from it there too, and all hosts of a
    // run should use the same kernels.
    process.env['TF_ENABLE_ONEDNN_OPTS'] ??= '1';
  }
  if (deterministic === true) {
    // This does what tf.config.experimental.enable_op_determinism does, for which the C API has no call.
    process.env['TF_DETERMINISTIC_OPS'] = '1';
  }
  // The driver keeps the kernels that it compiles from PTX up to this size. 4 GiB is the most that it accepts.
  process.env['CUDA_CACHE_MAXSIZE'] ??= String(2 ** 32);
  // This selects cuDNN's faster batch norm, which PyTorch uses too.
  process.env['TF_USE_CUDNN_BATCHNORM_SPATIAL_PERSISTENT'] ??= '1';
  if (tf32 !== true) {
    process.env['NVIDIA_TF32_OVERRIDE'] ??= '0';
  }
}

/** Returns the log level, and writes it to the environment, where XLA, TSL and child processes read it. */
function effectiveLogLevel(options: RuntimeOptions): LogLevel {
  const fromEnvironment = /^[0-3]$/.exec(process.env['TF_CPP_MIN_LOG_LEVEL'] ?? '')?.[0];
  const level = options.logLevel ?? ((fromEnvironment === undefined ? 3 : Number(fromEnvironment)) as LogLevel);
  process.env['TF_CPP_MIN_LOG_LEVEL'] = String(level);
  return level;
}

function listDevices(api: CApi, context: Pointer): Device[] {
  const list = checked(api, 'TFE_ContextListDevices', (status) => api.TFE_ContextListDevices(context, status));
  const devices = Array.from({ length: api.TF_DeviceListCount(list) }, (_, index) => ({
    name: checked(api, 'TF_DeviceListName', (status) => api.TF_DeviceListName(list, index, status)),
    type: checked(api, 'TF_DeviceListType', (status) => api.TF_DeviceListType(list, index, status)),
    memoryBytes: Number(
      checked(api, 'TF_DeviceListMemoryBytes', (status) => api.TF_DeviceListMemoryBytes(list, index, status)),
    ),
  }));
  api.TF_DeleteDeviceList(list);
  return devices;
}
