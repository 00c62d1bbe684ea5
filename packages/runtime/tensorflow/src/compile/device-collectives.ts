import type { Pointer } from '../c-api/declarations.ts';
import { DT, numElements } from '../dtypes.ts';
import { ATTRIBUTE, type OpAttribute } from '../native-binding.ts';
import { CUSTOM_CALL_TARGET, type NcclCall } from '../nccl/calls.ts';
import type { CollectiveRequest } from './collective-request.ts';
import {
  boolAttribute,
  type Graph,
  type GraphNode,
  operationOf,
  type RecordedOp,
  stringAttribute,
  typeAttribute,
  typeListAttribute,
} from './graph.ts';

/** This attribute marks a bucket's call, which is a program of its own. */
export const BETWEEN_SEGMENTS: OpAttribute = boolAttribute('_circlet_between_segments', true);

/**
 * Adds collective ops that NCCL performs on the device, as custom calls of XLA. All ranks must make these calls in one order.
 *
 * An urgent op is part of its segment's program, and takes the result of the one before as a further operand, so that XLA
 * cannot swap them. A gradient bucket has two calls between the segments, which start its all-reduce and wait for it. On
 * several nodes they are a reduce-scatter and an all-gather instead.
 */
export class DeviceCollectives {
  /** These ops must run even if no other one reads their results, because the other ranks wait for them. */
  readonly effects: Pointer[] = [];
  readonly #graph: Graph;
  #lastUrgent: readonly GraphNode[] = [];

  constructor(graph: Graph) {
    this.#graph = graph;
  }

  /** @param sent - A bucket's vectors are summed in place, so no other op may use their memory. */
  add(request: CollectiveRequest, sent: readonly GraphNode[], resultLengths: readonly number[]): GraphNode[] {
    const { kind, lane, counts, operation, bf16Pairs } = request;
    if (lane === 'urgent' || kind !== 'allReduce') {
      return sent.map((value, index) => {
        const result = this.#call(
          { kind, counts, operation, bf16Pairs },
          [value, ...this.#lastUrgent],
          resultLengths[index],
          /* isInSegment */ true,
        );
        this.#lastUrgent = [result];
        return result;
      });
    }
    const started = this.#call({ kind: 'start', operation, bf16Pairs }, sent);
    const arrived = [operationOf(this.#call({ kind: 'wait' }, [started]))];
    return sent.flatMap((value) => this.#graph.add('Snapshot', [value], [typeAttribute('T', DT.FLOAT)], 1, arrived));
  }

  /** Returns this rank's share of a bucket's sum over the node. A rank beyond the first `numShares` gets garbage. */
  scatter({ operation, bf16Pairs }: Omit<CollectiveRequest, 'kind'>, bucket: GraphNode, numShares: number): GraphNode {
    const length = numElements(bucket.shape) / numShares;
    const counts = new Array<number>(numShares).fill(length);
    return this.#call({ kind: 'reduceScatter', counts, operation, bf16Pairs }, [bucket], length);
  }

  /** Concatenates the shares of the node's first `numShares` ranks, on all its ranks. */
  gather(share: GraphNode, numShares: number): GraphNode {
    const length = numElements(share.shape);
    const counts = new Array<number>(numShares).fill(length);
    return this.#call({ kind: 'allGather', counts }, [share], numShares * length);
  }

  #call(
    call: Omit<NcclCall, 'lengths'>,
    operands: readonly GraphNode[],
    resultLength = 1,
    isInSegment = false,
  ): GraphNode {
    const lengths = operands.map(({ shape }) => numElements(shape));
    const result = this.#graph.add1(
      'XlaCustomCallV2',
      [operands],
      [
        stringAttribute('call_target_name', CUSTOM_CALL_TARGET),
        stringAttribute('backend_config', JSON.stringify({ ...call, lengths })),
        boolAttribute('has_side_effect', true),
        typeListAttribute('result_dtypes', [DT.FLOAT]),
        { name: 'result_shapes', type: ATTRIBUTE.SHAPE, value: [[resultLength]] },
        stringAttribute('_circlet_call', call.kind),
        ...(isInSegment ? [] : [BETWEEN_SEGMENTS]),
      ],
    );
    this.effects.push(result.output.oper);
    return result;
  }
}

/** Returns the kind of a call that {@link DeviceCollectives} has added, or undefined for any other op. */
export function callKindOf({ attributes }: RecordedOp): NcclCall['kind'] | undefined {
  return attributes.find(({ name }) => name === '_circlet_call')?.value as NcclCall['kind'] | undefined;
}
