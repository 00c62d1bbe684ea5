// Helpers for Circlet's other packages. Nothing here is promised to users.
export * from './host-addresses.ts';
export { outbox, type PendingMessage, RECONNECT_MS } from './outbox.ts';
export { SHARD_PATIENCE_MS } from './shard-patience.ts';
export {
  TOTAL_METRICS,
  type TotalMetric,
  WORKER_METRICS,
  type WorkerMetric,
  type WorkerMetricKey,
  type WorkerMetricLabel,
} from './worker-metrics.ts';
export { STEP_PARTS, type StepPart, type StepSketch, type TensorSketch } from './step-sketch.ts';
