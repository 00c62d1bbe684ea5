export { hostForOthers, isVirtual } from './advertised-host.ts';
export {
  removePartials,
  replaceFile,
  replaceFileSync,
  syncFolder,
  writeDurably,
  writePartial,
  writeWhole,
} from './atomic-write.ts';
export { formatBytes } from './bytes.ts';
export { decodeText, decodeUtf8OrWindows } from './decode-text.ts';
export { duration } from './duration.ts';
export { CircletError, EXIT, isStorageOutage, PortInUseError, UsageError, WorkerUsageError } from './errors.ts';
export { expandHome, expandHomeInArgument } from './home-path.ts';
export { isAlive, POOL_THREADS, programPath, WORKER_PIPES } from './programs.ts';
export { readable } from './readable.ts';
export { type Style, styleFor } from './terminal-style.ts';
export { readTextFile } from './text-file.ts';
export { isCount, isRecord } from './values.ts';
export { CIRCLET_VERSION } from './version.ts';
export { commandLine } from './command-line.ts';
