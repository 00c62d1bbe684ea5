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
  const root = resolve(directory, '../nvidia/cuda_nvcc');
  if (!['bin/ptxas', 'nvvm/libdevice/libdevice.10.bc'].every((file) => existsSync(join(root, file)))) return;
  env['XLA_FLAGS'] = `${flags} ${DATA_DIR_FLAG}=${JSON.stringify(root)}`.trim();
}

/** Returns a remedy if TensorFlow's message says that code could not be compiled at run time, or else null. */
export function compilerRemedy(message: string): string | null {
  const nameToolkit = `name a CUDA 12 toolkit with XLA_FLAGS=${DATA_DIR_FLAG}=FOLDER`;
  // TensorFlow compiles some of its own GPU kernels with libdevice too, so turning XLA off does not help here.
  if (/libdevice not found|JIT compilation failed/.test(message)) {
    return `TensorFlow needs CUDA's libdevice to compile GPU kernels. Use the GPU build that Circlet downloads, or ${nameToolkit}.`;
  }
  if (!/\/xla_compile\b|\bptxas\b/.test(message)) return null;
  return `XLA could not compile the step. Train without it by adding --set=xla=false, or on a GPU ${nameToolkit}.`;
}
