import type { Port } from '../engine.ts';

/** Describes a collective op, whether the host or NCCL performs it. */
export interface CollectiveRequest {
  readonly name: string;
  readonly kind: Port['kind'];
  /** The communication stream: `bulk` for gradient buckets, or `urgent` for ops that must not wait behind them. */
  readonly lane: Port['lane'];
  /** The number of elements that each rank contributes to an all-gather, or receives from a reduce-scatter. */
  readonly counts?: readonly number[];
  readonly operation?: 'max';
  /** Whether each float32 word that is sent holds two bfloat16 values. */
  readonly bf16Pairs?: boolean;
  readonly acrossHosts?: true;
}
