import { type Cluster, hostsOf, type Strategy } from './cluster.ts';
import { allGatherMoves, allReduceMoves, type Move, reduceScatterMoves } from './collective-plan.ts';
import { canCompress, compressedExchanges, isFactor } from './power-sgd.ts';
import type { Exchange, StepProfile } from './profile.ts';

/** One simulated collective op of a training step. */
export interface Collective {
  readonly index: number;
  /** The compute time after which a rank's input is ready. */
  readonly readySeconds: number;
  /** Whether the op blocks the forward or backward pass, as SyncBatchNorm's does. Gradient buckets do not. */
  readonly isUrgent: boolean;
  /** The index of the op's stream. The profile's `bulk` ops take streams round-robin, and `urgent` ops share one. */
  readonly lane: number;
  /** The send-and-receive steps of the op's algorithm. */
  readonly moves: readonly Move[];
  /** The number of chunks in each step of the algorithm. */
  readonly chunks: readonly number[];
}

/** These ops reduce values for each sample of the global batch, so they grow with the number of workers. */
const GLOBAL_BATCH_OPS = /^(anchors|head)\/(embeddings|parts)/;

/**
 * Lists a step's collective ops in the order in which they start on their streams. The profile is a measured step,
 * whose ops are called exchanges. With gradient accumulation, only the last micro-batch all-reduces gradients or their
 * low-rank PowerSGD factors, while other ops that block the forward or backward pass occur in each.
 */
export function collectivesOf(profile: StepProfile, cluster: Cluster, strategy: Strategy): readonly Collective[] {
  if (cluster.workers === 1) return [];
  const { accumulation, lanes, powerSGDRank } = strategy;
  const stepExchanges =
    powerSGDRank !== undefined && canCompress(profile) ? compressedExchanges(profile, powerSGDRank) : profile.exchanges;
  const lastMicroBatch = accumulation - 1;
  const { computeSeconds } = profile;
  // Rounding could move an op past the start of the next micro-batch, which would change their order.
  const timeInStep = (microBatch: number, seconds: number): number =>
    Math.min(microBatch * computeSeconds + seconds, (microBatch + 1) * computeSeconds);
  const exchanges = Array.from({ length: accumulation }, (_, microBatch) =>
    stepExchanges
      .filter((exchange) => microBatch === lastMicroBatch || (exchange.lane === 'urgent' && !isFactor(exchange)))
      .map((exchange) => ({ ...exchange, readySeconds: timeInStep(microBatch, exchange.readySeconds) })),
  ).flat();
  let numBulk = 0;
  return exchanges.map((exchange, index) => {
    const isUrgent = exchange.lane === 'urgent';
    // An all-gather's `bytes` are one rank's contribution, which does not grow with the number of workers.
    const growth =
      exchange.kind !== 'allGather' && GLOBAL_BATCH_OPS.test(exchange.name)
        ? cluster.workers / profile.measured.workers
        : 1;
    const moves = movesOf({ ...exchange, bytes: growth * exchange.bytes }, cluster, strategy);
    return {
      index,
      readySeconds: exchange.readySeconds,
      isUrgent,
      lane: isUrgent ? lanes : numBulk++ % lanes,
      moves,
      chunks: moves.map(({ bytes }) => Math.max(1, Math.ceil(bytes / strategy.chunkBytes))),
    };
  });
}

function movesOf({ name, kind, lane, bytes }: Exchange, cluster: Cluster, strategy: Strategy): readonly Move[] {
  const { algorithm, wire } = strategy;
  if (kind === 'allGather') return allGatherMoves(bytes, cluster);
  if (kind === 'reduceScatter') return reduceScatterMoves(bytes, cluster);
  if (lane === 'urgent') {
    // Like @circlet/collective, small buffers use the algorithm with the fewest hops between hosts.
    const { numHosts, perHost } = hostsOf(cluster);
    if (numHosts === 1) return allReduceMoves(bytes, cluster, 'ring');
    return allReduceMoves(bytes, cluster, perHost > 1 ? 'two-level' : 'halving-doubling', /* isUrgent */ true);
  }
  // Only gradients travel in bf16.
  return allReduceMoves(wire === 'bf16' && !isFactor({ name }) ? bytes / 2 : bytes, cluster, algorithm);
}
