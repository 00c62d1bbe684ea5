// Describes a host's GPUs, cores and memory. It loads no TensorFlow or tfjs, so installer and coordinator can use it.
export { DeviceError, TensorFlowError } from '../errors.ts';
export { enlargeNativeStacks } from '../c-api/native-stacks.ts';
export { mayWorkWithoutXla } from '../cuda-compiler.ts';
export { processorFlags } from './cpu-flags.ts';
export { gpuHasBf16, hasNativeBf16, x86HasBf16 } from './bf16.ts';
export { type CgroupLimits, cgroupLimits, usableCores, usableMemoryBytes } from './cgroup.ts';
export { decodersThatFit, defaultDecoders } from './decoders.ts';
export { chooseGpus, type DeviceChoice, gpuEnvironment, type GpuSelection, isDeviceChoice, listGpus } from './gpus.ts';
export { type Gpu, runNvidiaSmi } from './nvidia-smi.ts';
export { selectDevice, selectedDevice, type SelectOptions } from './select-device.ts';
