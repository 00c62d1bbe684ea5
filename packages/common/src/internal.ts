// Helpers for Circlet's other packages. Nothing here is promised to users.
export type { Gallery, GalleryRow, ImageMap, ModelSummary, PairScores, Places, Sheet } from './model-summary.ts';
export { nearest } from './nearest.ts';
export { PUBLISHED_THRESHOLD_KEY } from './published-threshold.ts';
export { proxySettingsFor } from './proxy-settings.ts';
export { flattenRecipe } from './flatten-recipe.ts';
export { type CrashOutput, crashOutput } from './crash-output.ts';
export { distinctWarnings, warnOfUnknownOptions } from './unknown-options.ts';
export { openNameless } from './crash-record.ts';
export { childEnvironment, runNode, spawnNode, startThread } from './node-children.ts';
export { holderOf, type LockRecord, type LockStore, takeLock, Tenure, watchLock, type WatchedLock } from './lease.ts';
export { hostAndPort, isLocalEndpoint, isLoopback } from './advertised-host.ts';
export { isPassingFault, pathExists } from './passing-faults.ts';
export { checkPortRange, FIREWALL_ADVICE, listenOnFreePort, networkTest, portsFor } from './port-range.ts';
export { HAS_TCP_TIMEOUTS } from './system/features.ts';
export { closeAfterSilence } from './system/tcp.ts';
export { withSourceStack } from './source-stack.ts';
export { freeMemoryBytes } from './system/memory.ts';
export { readOrEmpty } from './text-file.ts';
