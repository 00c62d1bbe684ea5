// Helpers for Circlet's other packages. Nothing here is promised to users.
export { ChannelEnd, type Connection } from './channel-end.ts';
export { type Dial, dialHost, DialingEnd } from './dialing-end.ts';
export * from './host-addresses.ts';
export { parseRoutingId, routingId } from './routing-id.ts';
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
