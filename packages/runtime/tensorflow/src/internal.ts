// Helpers for Circlet's other packages, which load no TensorFlow. Nothing here is promised to users.
export { hasRuntime } from './install/location.ts';
export { replacedLibrariesNote } from './cuda-libraries.ts';
export { indexOf, namedGpus } from './hardware/gpus.ts';
export { howToLeaveOut } from './hardware/leave-out.ts';
export { queryGpus } from './hardware/nvidia-smi.ts';
export { freeUsableBytes } from './hardware/cgroup.ts';
