import { readdirSync, readFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { cudaFacts } from './cuda.ts';
import { processorFlags } from './hardware/cpu-flags.ts';
import { gpusOf, type Runtime } from './runtime.ts';
import { tryOr } from './try-or.ts';

/** oneDNN and Eigen choose their kernels by these flags of /proc/cpuinfo. */
const VECTOR_INSTRUCTIONS = /^(sse4|ssse3|avx|fma|f16c|amx|asimd|sve|bf16|i8mm)/;

/** These environment variables can change the results of TensorFlow's libraries. */
const SETTINGS = /^(TF_(ENABLE_ONEDNN|ONEDNN|XLA|CUDNN|USE_CUDNN|DETERMINISTIC)|ONEDNN_|DNNL_|NVIDIA_TF32)/;

/** The folder of XLA's cache (xla-cache.ts) does not affect results, and differs between hosts. */
const CACHE_FOLDER = / *--tf_xla_persistent_cache_(?:directory|device_types)=\S*/g;

/**
 * Fingerprints the floating-point arithmetic by its hardware and settings, as `name: value` lines. Two processes with
 * equal lines compute the same bits from the same graph. Cache sizes are included, because kernels split sums into
 * blocks that fit the caches.
 */
export function arithmeticOf(runtime: Runtime): string[] {
  const { version, emulatesBf16, options } = runtime;
  const gpus = gpusOf(runtime);
  const settings = Object.entries(process.env)
    .filter(([name]) => SETTINGS.test(name) && !name.endsWith('_VERBOSE'))
    .map(([name, value = '']) => [name, value.replace(CACHE_FOLDER, '')] as const)
    .filter(([, value]) => value !== '');
  const properties = {
    processor: cpuModel(),
    instructions: [...(processorFlags() ?? [])]
      .filter((flag) => VECTOR_INSTRUCTIONS.test(flag))
      .sort()
      .join(' '),
    caches: cacheSizes().join(' '),
    GPUs: gpus.length === 0 ? 'none' : [`${gpus.length}`, ...gpuModels()].join(' '),
    TensorFlow: version,
    threads: String(options.intraOpThreads ?? 'all cores'),
    bf16: emulatesBf16 ? 'computed in fp32' : 'as the hardware does',
    settings: settings
      .map(([name, value]) => `${name}=${value}`)
      .sort()
      .join(' '),
    // Lines are compared by position, also with stored checkpoints, so new ones go last.
    ...(gpus.length === 0 ? {} : { cuDNN: cudaFacts().cudnn }),
  };
  return Object.entries(properties).map(([name, value]) => `${name}: ${value === '' ? 'not known' : value}`);
}

/** Describes the CPU, with the numbers that distinguish generations that have the same instruction sets. */
function cpuModel(): string {
  const cpuinfo = readTextOrEmpty('/proc/cpuinfo');
  const field = (name: string): string => new RegExp(`^${name}\\s*: *(.*)$`, 'm').exec(cpuinfo)?.[1] ?? '';
  const numbers = ['cpu family', 'model', 'stepping', 'CPU implementer', 'CPU part'].flatMap((name) => {
    const value = field(name);
    return value === '' ? [] : [`${name.replace(/^(cpu|CPU) /, '')} ${value}`];
  });
  return [process.arch, field('model name') || (cpus()[0]?.model ?? ''), ...numbers].filter(Boolean).join(', ');
}

/** Returns the first CPU's cache sizes from L1 up, or nothing if the system does not report them. */
function cacheSizes(): string[] {
  const folder = '/sys/devices/system/cpu/cpu0/cache';
  return listFolderOrEmpty(folder)
    .filter((name) => name.startsWith('index'))
    .sort()
    .map((index) => readTextOrEmpty(join(folder, index, 'size')).trim());
}

function gpuModels(): string[] {
  const folder = '/proc/driver/nvidia/gpus';
  return listFolderOrEmpty(folder)
    .map((gpu) => /^Model:\s*(.*)$/m.exec(readTextOrEmpty(join(folder, gpu, 'information')))?.[1] ?? '')
    .sort();
}

const listFolderOrEmpty = (folder: string): string[] => tryOr(() => readdirSync(folder), []);
const readTextOrEmpty = (path: string): string => tryOr(() => readFileSync(path, 'utf8'), '');
