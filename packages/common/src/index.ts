export { hostForOthers, isVirtual } from './advertised-host.ts';
export { removePartials, replaceFile, replaceFileSync, writeWhole } from './atomic-write.ts';
export { cacheFolder } from './cache-folder.ts';
export { decodeText, decodeUtf8OrWindows, utf16ByteOrder } from './decode-text.ts';
export {
  CircletError,
  errorText,
  EXIT,
  isStorageOutage,
  messageOf,
  PortInUseError,
  UsageError,
  WorkerUsageError,
} from './errors.ts';
export { counted, duration, escapeHtml, formatBytes, formatCount } from './format.ts';
export { type Flag, flagSyntax, integerParser, optionKey, section, typedOptions } from './flags.ts';
export { expandHome, expandArgument } from './home-path.ts';
export { pendingCalls } from './pending-calls.ts';
export {
  type Crash,
  describeCrash,
  isNativeFault,
  recordCall,
  type RecordedProcess,
  type RecordedSpawnOptions,
  recordPhase,
  spawnRecorded,
  startCrashRecord,
  stopCrashRecord,
} from './crash-record.ts';
export { isAlive, NOTE_PREFIX, POOL_THREADS, programPath, WORKER_PIPES } from './programs.ts';
export { IGNORES_HANGUP, onStopSignals, resetSignals, STOP_SIGNALS } from './signals.ts';
export { progressBar, progressDisplay, type ProgressStream } from './progress.ts';
export { listSome, readable } from './readable.ts';
export { type Style, styleFor } from './terminal-style.ts';
export { isFile, readTextFile } from './text-file.ts';
export { isCount, isRecord, median, numElements } from './values.ts';
export { CIRCLET_VERSION } from './version.ts';
export { commandLine, quotedPath } from './command-line.ts';
export { proxySettings, type ProxySettings } from './proxy-settings.ts';
