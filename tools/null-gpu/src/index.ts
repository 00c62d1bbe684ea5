export { byteCountEnvironment, kernelBytes } from './bytes/count-bytes.ts';
export { KERNEL_KINDS, type KernelBytes, type KernelKind } from './bytes/kernel-bytes.ts';
export { type DeviceTimes, nullGpuEnvironment, type NullGpuOptions } from './environment.ts';
export { NullGpuError } from './errors.ts';
export { type Installation, installNullGpu } from './install.ts';
export * from './log.ts';
export { runOnNullGpu, type RunOptions, type RunResult } from './run.ts';
export { formatTimeline, idleShare } from './timeline.ts';
