export { byteCountEnvironment, kernelBytes } from './bytes/count-bytes.ts';
export { KERNEL_KINDS } from './bytes/kernel-bytes.ts';
export { nullGpuEnvironment } from './environment.ts';
export { type Installation, installNullGpu } from './install.ts';
export * from './log.ts';
export { runOnNullGpu, type RunOptions, type RunResult } from './run.ts';
