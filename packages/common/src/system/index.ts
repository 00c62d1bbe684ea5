// This module holds what differs between Linux, macOS and Windows, and between Node and Electron.
export {
  flushPath,
  followLatest,
  linkFolder,
  relativePath,
  rename,
  renameSync,
  syncFolder,
  withSlashes,
} from './files.ts';
export { cLibrary, discardNativeStderr, isWindows, pinLibrary, shareEnvironment, tryFileLock } from './native.ts';
export { type ProcessInfo, processInfo } from './process-info.ts';
export {
  availableMemory,
  faultOfExitCode,
  forwardSignal,
  killGroup,
  NODE_ENVIRONMENT,
  OWN_GROUP,
} from './processes.ts';
