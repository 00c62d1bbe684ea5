import type { Pointer } from '../c-api/declarations.ts';
import { DT, numElements } from '../dtypes.ts';
import { ATTRIBUTE } from '../native-binding.ts';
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

/**
 * Adds collective ops that NCCL performs on the device, as custom calls of XLA. All ranks must make these calls in one order.
 *
 * An urgent op is part of its segment's program, and takes the result of the one before as a further operand, so that XLA
 * cannot swap them. A gradient bucket has two calls between the segments, which start its all-reduce and wait for it.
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
        );
        this.#lastUrgent = [result];
        return result;
      });
    }
    const started = this.#call({ kind: 'start', operation, bf16Pairs }, sent);
    const arrived = [operationOf(this.#call({ kind: 'wait' }, [started]))];
    return sent.flatMap((value) => this.#graph.add('Snapshot', [value], [typeAttribute('T', DT.FLOAT)], 1, arrived));
  }

  #call(call: Omit<NcclCall, 'lengths'>, operands: readonly GraphNode[], resultLength = 1): GraphNode {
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
