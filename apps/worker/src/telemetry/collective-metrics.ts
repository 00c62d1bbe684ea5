import type { CollectiveReport, Wait } from '@circlet/collective';
import { Counter, Histogram, type Registry } from 'prom-client';

/** The Prometheus metrics of a worker's collective ops: their durations, their bytes, and the wait for each peer. */
export interface CollectiveMetrics {
  collective(report: CollectiveReport): void;
  wait(wait: Wait): void;
  readonly seconds: Counter;
  readonly busBytes: Counter;
  readonly waiting: Counter;
}

/** The bounds range from 0.1 ms (a barrier within a host) to 13 s (a large gradient on a slow network). */
const HISTOGRAM_BOUNDS_SECONDS = [0.0001, 0.0004, 0.0016, 0.0064, 0.0256, 0.1024, 0.4096, 1.6384, 6.5536, 13.1072];

/** Registers the metrics. `rank` returns the worker's current rank, which can change when workers join or leave. */
export function collectiveMetrics(registry: Registry, rank: () => number): CollectiveMetrics {
  const registers = [registry];
  // The label `bucket` names the gradient bucket or other op, and has few values because every step runs the same ops.
  // `lane` is the connection that carried the op: `bulk` for gradients, `urgent` for the forward pass.
  const durations = new Histogram({
    name: 'circlet_collective_duration_seconds',
    help: 'Duration of one collective op by bucket or op name, including the wait for peers.',
    labelNames: ['bucket', 'lane'],
    buckets: HISTOGRAM_BOUNDS_SECONDS,
    registers,
  });
  const bytes = new Counter({
    name: 'circlet_collective_bytes_total',
    help: 'Size of the buffers that were reduced or gathered, by bucket or op name.',
    labelNames: ['bucket', 'lane'],
    registers,
  });
  const seconds = new Counter({
    name: 'circlet_collective_seconds_total',
    help: 'Time spent in collective ops, including the wait for peers, by all-reduce algorithm (such as "ring" or "tree") or by op (such as "all-gather").',
    labelNames: ['algorithm'],
    registers,
  });
  const busBytes = new Counter({
    name: 'circlet_collective_bus_bytes_total',
    help: 'Bus bytes as NCCL defines them, such as 2(N − 1)/N times the size of an all-reduce. Divide by the seconds for the bus bandwidth.',
    labelNames: ['algorithm'],
    registers,
  });
  // A rank waits for two peers in a ring, about log N in halving-doubling, and "all" at a shared-memory barrier.
  const waiting = new Counter({
    name: 'circlet_collective_waiting_seconds_total',
    help: 'Time spent in collective ops waiting to "receive" from a peer, to "send" to one, or for "everybody".',
    labelNames: ['kind', 'peer', 'rank'],
    registers,
  });
  return {
    seconds,
    busBytes,
    waiting,
    collective({ name, lane, algorithm, bytes: numBytes, busBytes: numBusBytes, beginMs, endMs }) {
      const durationSeconds = (endMs - beginMs) / 1000;
      durations.observe({ bucket: name, lane }, durationSeconds);
      bytes.inc({ bucket: name, lane }, numBytes);
      seconds.inc({ algorithm }, durationSeconds);
      busBytes.inc({ algorithm }, numBusBytes);
    },
    wait({ kind, peer, beginMs, endMs }) {
      const labels = { kind, peer: peer === null ? 'all' : String(peer), rank: String(rank()) };
      waiting.inc(labels, (endMs - beginMs) / 1000);
    },
  };
}
