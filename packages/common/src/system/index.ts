// This module holds what differs between Linux, macOS and Windows, and between Node and Electron.
export {
  HAS_ABSTRACT_SOCKETS,
  HAS_FILE_MODES,
  HAS_PROC,
  HAS_SIGNALS,
  HAS_UTF8_ENVIRONMENT,
  isWindows,
} from './features.ts';
export {
  flushPath,
  followLatest,
  homeFolder,
  isOnNetworkDisk,
  linkFolder,
  relativePath,
  rename,
  renameSync,
  syncFolder,
  withSlashes,
} from './files.ts';
export { cLibrary, discardNativeStderr, pinLibrary, shareEnvironment, tryFileLock } from './native.ts';
export { type ProcessInfo, processInfo } from './process-info.ts';
export {
  availableMemory,
  faultOfExitCode,
  forwardSignal,
  killGroup,
  NODE_ENVIRONMENT,
  OWN_GROUP,
} from './processes.ts';
export { PIP_CONFIG_NAME, pipConfigFolders, PYTHON_PROGRAM } from './python.ts';
export { fitAddressSpace, fittingNodeOptions } from './address-space.ts';
export { abortIfOutOfThreads, RAISE_LIMIT, type ResourceLimit, resourceLimits, withLimits } from './resource-limits.ts';
