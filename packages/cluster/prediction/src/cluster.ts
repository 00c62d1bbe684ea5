/** A full-duplex network link. */
export interface Link {
  /** The payload bandwidth in each direction. It may be infinite. */
  readonly bytesPerSecond: number;
  /** The one-way latency from the sending process to the receiving one. */
  readonly latencySeconds: number;
}

/** The hardware of a simulated cluster, whose hosts are all alike. */
export interface Cluster {
  readonly workers: number;
  /** Each host has this many consecutive ranks. A cluster with fewer workers is one host. */
  readonly workersPerHost: number;
  /** The link between hosts, which the workers of a host share. */
  readonly link: Link;
  /** The link between the workers of one host. */
  readonly localLink: Link;
  /** The maximum throughput of one stream, which a single copying thread limits. */
  readonly laneBytesPerSecond: number;
  /** The rate at which a worker adds received gradients. */
  readonly addBytesPerSecond: number;
  /** The time of a worker's main thread for each message to another host, which all streams share. Default: 0. */
  readonly secondsPerFrame?: number;
}

/** The settings of the gradient all-reduce. */
export interface Strategy {
  readonly algorithm: Algorithm;
  /** The type in which gradients travel between workers. */
  readonly wire: 'fp32' | 'bf16';
  /** The number of parallel streams, each of which carries one gradient bucket at a time. */
  readonly lanes: number;
  /** The number of micro-batches whose gradients a worker accumulates before the all-reduce. */
  readonly accumulation: number;
  /** The largest payload of a message. With infinity a segment is sent whole, so adding cannot overlap the transfer. */
  readonly chunkBytes: number;
  /** Compresses the gradients of a step that was measured without PowerSGD. Absent: the step stays as it was measured. */
  readonly powerSGDRank?: number;
}

export const ALGORITHMS = ['ring', 'halving-doubling', 'two-level'] as const;

export type Algorithm = (typeof ALGORITHMS)[number];

/** Returns the number of hosts and of workers on each. */
export function hostsOf({ workers, workersPerHost }: Pick<Cluster, 'workers' | 'workersPerHost'>): {
  readonly numHosts: number;
  readonly perHost: number;
} {
  const perHost = Math.min(workers, workersPerHost);
  return { numHosts: workers / perHost, perHost };
}

/** Validates a cluster and a strategy, and returns a message for each problem. */
export function problemsOf(cluster: Cluster, strategy: Strategy): readonly string[] {
  const { workers, workersPerHost } = cluster;
  const { numHosts, perHost } = hostsOf(cluster);
  const problems: string[] = [];
  const isCount = (value: number) => Number.isInteger(value) && value >= 1;
  if (!isCount(workers)) problems.push(`expected at least 1 worker, got ${workers}`);
  if (!isCount(workersPerHost)) problems.push(`expected at least 1 worker on a host, got ${workersPerHost}`);
  if (problems.length === 0 && !Number.isInteger(numHosts)) {
    problems.push(
      `expected hosts that are full: ${workers} workers are not a multiple of ${workersPerHost} on each host`,
    );
  }
  for (const [name, value] of [
    ['the link', cluster.link.bytesPerSecond],
    ['the local link', cluster.localLink.bytesPerSecond],
    ['a lane', cluster.laneBytesPerSecond],
    ['addition', cluster.addBytesPerSecond],
  ] as const) {
    if (!(value > 0)) problems.push(`expected ${name} to carry more than 0 bytes/s, got ${value}`);
  }
  for (const seconds of [cluster.link.latencySeconds, cluster.localLink.latencySeconds]) {
    if (!(seconds >= 0 && Number.isFinite(seconds)))
      problems.push(`expected a latency of at least 0 s, got ${seconds}`);
  }
  if (!isCount(strategy.lanes)) problems.push(`expected at least 1 lane, got ${strategy.lanes}`);
  if (!isCount(strategy.accumulation))
    problems.push(`expected to accumulate 1 run or more, got ${strategy.accumulation}`);
  if (!isCount(strategy.powerSGDRank ?? 1))
    problems.push(`expected a PowerSGD rank of at least 1, got ${strategy.powerSGDRank}`);
  if (!(strategy.chunkBytes > 0)) problems.push(`expected chunks of more than 0 bytes, got ${strategy.chunkBytes}`);
  if (problems.length === 0 && strategy.algorithm === 'halving-doubling' && !isPowerOfTwo(workers, perHost)) {
    problems.push(`expected powers of two for halving-doubling, got ${workers} workers, ${perHost} on a host`);
  }
  return problems;
}

export function isPowerOfTwo(...values: readonly number[]): boolean {
  return values.every((value) => Number.isInteger(Math.log2(value)));
}
