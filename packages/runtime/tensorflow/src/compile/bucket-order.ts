// A GPU computes its kernels in the order of their launches, and a copy to the host waits for all that were launched
// before it. So a gradient bucket overlaps with the backward pass only if it is packed before the rest of that pass is
// launched. TensorFlow's executor picks any op whose inputs exist, so control edges must fix that order:
//
//     convolutions of the last layers ─▶ pack bucket 0 ─▶ further convolutions ─▶ pack bucket 1 ─▶ …
//
// The edges order only the host's launches. Nothing waits for a copy or for another rank. With XLA, the segments fix this order.
import type { Pointer } from '../c-api/declarations.ts';
import type { CollectiveNode } from './collective-graph.ts';
import type { Graph, RecordedOp } from './graph.ts';
import { PRODUCT_OPS } from './precision.ts';

/**
 * Makes the products that were traced after a bucket's gradients wait until that bucket is packed.
 *
 * @param collectives - They are in the order in which they start.
 */
export function orderBuckets(graph: Graph, collectives: readonly CollectiveNode[]): void {
  const ops = graph.recorded;
  const lastNeeded = lastNeededPositions(ops);
  const packingOf = ({ enqueue }: CollectiveNode): RecordedOp[] => {
    const [, sent = []] = (ops.find(({ operation }) => operation === enqueue) as RecordedOp).inputs;
    const operations = new Set([sent].flat().map(({ output }) => output.oper));
    return ops.filter(({ operation }) => operations.has(operation));
  };
  // An urgent op waits for those that start before it, which the graph does not show. Holding back an op that one of
  // them needs could therefore deadlock, so only the products after all of them wait.
  const urgent = new Set(collectives.filter(({ lane }) => lane === 'urgent').map(({ enqueue }) => enqueue));
  let readyAt = ops.findLastIndex(({ operation }) => urgent.has(operation));
  let previous: readonly RecordedOp[] = [];
  for (const bucket of collectives.filter(({ lane }) => lane === 'bulk')) {
    const previousReadyAt = readyAt;
    readyAt = Math.max(readyAt, lastNeeded.get(bucket.enqueue) ?? -1);
    const products = ops.slice(previousReadyAt + 1, readyAt + 1).filter(({ type }) => PRODUCT_OPS.has(type));
    const packing = packingOf(bucket);
    for (const { operation } of previous)
      for (const op of [...products, ...packing]) graph.addControlEdge(operation, op);
    previous = packing;
  }
}

/** Returns for each op the position of the last product or collective result that it depends on. */
function lastNeededPositions(ops: readonly RecordedOp[]): Map<Pointer, number> {
  const positions = new Map<Pointer, number>();
  for (const [position, op] of ops.entries()) {
    const counts = PRODUCT_OPS.has(op.type) || op.type === 'QueueDequeueV2';
    const dependencies = [...op.inputs.flat().map(({ output }) => output.oper), ...op.predecessors];
    const own = counts ? position : -1;
    positions.set(op.operation, Math.max(own, ...dependencies.map((operation) => positions.get(operation) ?? -1)));
  }
  return positions;
}
