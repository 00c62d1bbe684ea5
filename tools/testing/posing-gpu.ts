import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { locateRuntime } from '@circlet/tensorflow';
import { fakeNvidiaSmi } from './fake-nvidia-smi.ts';

/** A change to the built program, which only the processes with a GPU get. */
export interface PlantedFault {
  /** The bundler may append digits to a name. */
  readonly code: RegExp;
  readonly replacement: string;
}

export interface PosingGpus extends Disposable {
  /** The variables to add to a program's environment. One that is undefined must be removed. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Lists the faults whose code no process has loaded so far. */
  unplanted(): PlantedFault[];
}

/**
 * Lets the CPU pose as Ampere GPUs. The unchanged program then chooses XLA, bf16 activations, bf16 buckets and a GPU's graphs,
 * and TensorFlow's CPU kernels compute them with real numbers.
 *
 * @param capability - The major compute capability. With 7, the GPUs have fp16 but no bf16.
 */
export function posingGpus(count: number, faults: readonly PlantedFault[] = [], capability: number = 8): PosingGpus {
  const smi = fakeNvidiaSmi(nvidiaSmiScript(count, capability));
  const settings = {
    folder: smi.path,
    capability,
    faults: faults.map((fault) => ({ ...fault, code: fault.code.source })),
  };
  return {
    env: {
      PATH: `${smi.path}${delimiter}${process.env['PATH']}`,
      NODE_OPTIONS: `--import=${new URL('posing-gpu-preload.mjs', import.meta.url).href}`,
      POSING_GPU: JSON.stringify(settings),
      CUDA_VISIBLE_DEVICES: undefined,
      CIRCLET_TENSORFLOW_DIR: locateRuntime().directory,
      // XLA compiles faster without optimizing. Such slow code must stay out of the user's cache.
      XLA_FLAGS: '--xla_backend_optimization_level=0 --xla_cpu_parallel_codegen_split_count=1',
      XDG_CACHE_HOME: join(import.meta.dirname, '../../node_modules/.cache/posing-gpu'),
    },
    unplanted: () => faults.filter((_fault, index) => !existsSync(join(smi.path, `planted-${index}`))),
    [Symbol.dispose]: () => smi[Symbol.dispose](),
  };
}

function nvidiaSmiScript(count: number, capability: number): string {
  return `
for argument; do
  case $argument in
    --query-gpu=*) fields=$(echo "\${argument#*=}" | tr , ' ') ;;
    --id=*) wanted=\${argument#*=} ;;
  esac
done
[ -n "$fields" ] || exit 0
for index in $(seq 0 ${count - 1}); do
  uuid=GPU-00000000-0000-0000-0000-${String(process.pid).padStart(11, '0')}$index
  case $wanted in '' | $index | $uuid) row= ;; *) continue ;; esac
  for field in $fields; do
    case $field in
      index) value=$index ;;
      uuid) value=$uuid ;;
      name) value='Posing GPU' ;;
      pci.bus_id) value=00000000:F$index:00.0 ;;
      compute_cap) value=${capability}.0 ;;
      driver_version) value=580.65.06 ;;
      mig.*) value=Disabled ;;
      memory.total | memory.free) value=80000 ;;
      *) value=0 ;;
    esac
    row="$row, $value"
  done
  echo "\${row#, }"
done`;
}
