import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';

const DATA_DIR_FLAG = '--xla_gpu_cuda_data_dir';

/**
 * Makes XLA use the ptxas and libdevice that were installed with TensorFlow, unless the user has named a folder. By
 * itself XLA prefers those on PATH and in /usr/local/cuda, which may be too old for its code or too new for the GPU:
 * CUDA 13 has dropped the V100.
 *
 * @param directory - The folder with TensorFlow's libraries.
 */
export function preferBundledCompiler(directory: string, env: NodeJS.ProcessEnv = process.env): void {
  const flags = (env['XLA_FLAGS'] ?? '').trim();
  // A value that does not begin with a dash names a file of flags.
  if (flags.includes(DATA_DIR_FLAG) || /^[^-]/.test(flags)) return;
  const root = bundledCompiler(directory);
  if (root !== null) env['XLA_FLAGS'] = `${flags} ${DATA_DIR_FLAG}=${JSON.stringify(root)}`.trim();
}

/** Returns the folder of the CUDA compiler beside TensorFlow's libraries, or null if they are no GPU build that has one. */
export function bundledCompiler(directory: string): string | null {
  const root = resolve(directory, '../nvidia/cuda_nvcc');
  return ['bin/ptxas', 'nvvm/libdevice/libdevice.10.bc'].every((file) => existsSync(join(root, file))) ? root : null;
}

const NAME_TOOLKIT = `name a CUDA 12 toolkit with XLA_FLAGS=${DATA_DIR_FLAG}=FOLDER`;

/** TensorFlow compiles some of its own GPU kernels with libdevice too, so turning XLA off does not help here. */
const LACKS_LIBDEVICE = /libdevice not found|JIT compilation failed/;

/** After these errors CUDA's context is unusable. TensorFlow aborts with the last words when an event reports one. */
const DEVICE_FAULT =
  /CUDA_ERROR_(ILLEGAL|MISALIGNED|LAUNCH_FAILED|LAUNCH_TIMEOUT|HARDWARE|INVALID_PC|INVALID_ADDRESS|ASSERT|CONTAINED|UNKNOWN|\w*UNCORRECTABLE)|illegal (memory access|instruction)|misaligned address|unspecified launch failure|uncorrectable|Unexpected Event status/;

/** Returns whether a step might work without XLA, given TensorFlow's message about a failure in XLA's part of it. */
export function mayWorkWithoutXla(message: string): boolean {
  return !DEVICE_FAULT.test(message) && !LACKS_LIBDEVICE.test(message) && !/out.of.memory/i.test(message);
}

/** Returns whether a message names an op that compiles or runs a program of XLA. A segment is a `PartitionedCall`. */
export function namesXlaOp(message: string): boolean {
  return /\/xla_(compile|run)\b|\[\[(\{\{node )?(Stateful)?PartitionedCall/.test(message);
}

export const WITHOUT_XLA: string = `XLA could not compile or run the step. Train without it by adding --set=xla=false, or on a GPU ${NAME_TOOLKIT}.`;

/** Returns a remedy if TensorFlow's message says that code could not be compiled at run time, or else null. */
export function compilerRemedy(message: string): string | null {
  if (LACKS_LIBDEVICE.test(message)) {
    return `TensorFlow needs CUDA's libdevice to compile GPU kernels. Use the GPU build that Circlet downloads, or ${NAME_TOOLKIT}.`;
  }
  return /\/xla_compile\b|\bptxas\b/.test(message) ? WITHOUT_XLA : null;
}
