// Helpers for Circlet's other packages. Nothing here is promised to users.
export { SHARD_PATIENCE_MS } from './shard-patience.ts';
