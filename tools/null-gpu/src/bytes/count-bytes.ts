import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { XLA_FLAGS } from '../environment.ts';
import { NullGpuError } from '../errors.ts';
import { executedOps, kernelsOfOp } from './executor-log.ts';
import { kernelsOfModule } from './hlo.ts';
import type { KernelBytes } from './kernel-bytes.ts';

/**
 * Returns the variables with which TensorFlow logs every op to stderr, and XLA writes its modules into an empty folder.
 * Add them to those of the null GPU's `timing` mode. The process must have one inter-op thread.
 */
export function byteCountEnvironment(folder: string): Record<string, string> {
  // XLA writes no module that it finds in its cache.
  const emptyCache = join(folder, 'cache');
  mkdirSync(emptyCache);
  return {
    TF_CPP_MIN_LOG_LEVEL: '0',
    TF_CPP_VMODULE: 'executor=1,log_memory=2',
    TF_XLA_FLAGS: `--tf_xla_persistent_cache_directory=${emptyCache}`,
    XLA_FLAGS: `${XLA_FLAGS} --xla_dump_to=${join(folder, 'hlo')} --xla_dump_hlo_as_text`,
  };
}

/**
 * Lists the kernels that a part of such a log has run, with the bytes that each reads and writes.
 *
 * @throws NullGpuError if XLA has run a function whose module is not in the folder, or is there in several shapes
 */
export function kernelBytes(log: string, folder: string): KernelBytes[] {
  const modules = new Map<string, KernelBytes[]>();
  return executedOps(log).flatMap((op) => {
    const { xlaFunction } = op;
    if (xlaFunction === undefined) return kernelsOfOp(op);
    const kernels = modules.get(xlaFunction) ?? kernelsOfModule(moduleText(xlaFunction, join(folder, 'hlo')));
    modules.set(xlaFunction, kernels);
    return kernels;
  });
}

function moduleText(xlaFunction: string, folder: string): string {
  const files = readdirSync(folder).filter(
    (name) => name.includes(`.${xlaFunction}__`) && name.endsWith('gpu_after_optimizations.txt'),
  );
  if (files.length !== 1) throw new NullGpuError(`Expected one module of ${xlaFunction}, found ${files.length}.`);
  return readFileSync(join(folder, files[0] as string), 'utf8');
}
