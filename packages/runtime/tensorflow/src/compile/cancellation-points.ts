import type { Pointer } from '../c-api/declarations.ts';
import { DT } from '../dtypes.ts';
import { type Graph, type GraphNode, operationOf, type Predecessor } from './graph.ts';
import { queueAttributes } from './host-queue.ts';
import { PRODUCT_OPS } from './precision.ts';
import type { AddedOp } from './recomputation.ts';

/** With this spacing, a training step of IResNet100 on two cores checks for cancellation every 20 ms. */
const HEAVY_OPS_PER_POINT = 2;

/**
 * Lets a running CPU graph be cancelled promptly. TensorFlow checks for cancellation only in ops that block, so a step
 * of convolutions would otherwise run on for seconds.
 *
 * A cancellation point enqueues a dummy token and dequeues it again. Queue ops can block, so they fail at once in a
 * cancelled execution. Every second heavy op (a convolution or matrix product) is followed by a point, and waits for
 * the older of the last two points. Waiting for the newer one would let fewer ops run in parallel.
 *
 *     heavy op          0  1  2  3  4  5  6  7  8
 *     waits for point         A     A     B     C
 *     is followed by    A     B     C     D     E
 */
export class CancellationPoints {
  readonly #graph: Graph;
  readonly isEnabled: boolean;
  #queue: GraphNode | null = null;
  #numHeavy = 0;
  /** The dequeue ops of the last two points, the earlier one first. */
  #lastPoints: Predecessor[] = [];

  /** @param enabled - With false, no point is added. */
  constructor(graph: Graph, enabled: boolean = true) {
    this.#graph = graph;
    this.isEnabled = enabled;
  }

  /** The placeholder for the token queue, or null if the graph has no point. */
  get queue(): GraphNode | null {
    return this.#queue;
  }

  /** Returns the ops for which a new op must wait. */
  before(op: AddedOp): readonly Predecessor[] {
    const [olderPoint] = this.#lastPoints;
    return isHeavy(op) && this.#isPointDue() && olderPoint !== undefined ? [olderPoint] : [];
  }

  /** Adds a point after a new op if one is due. `output` is the op's first output. */
  after(op: AddedOp, output: GraphNode | undefined): void {
    if (!this.isEnabled || output === undefined || !isHeavy(op)) return;
    if (this.#isPointDue()) this.#lastPoints = [...this.#lastPoints, this.#addPoint(output)].slice(-2);
    this.#numHeavy++;
  }

  #isPointDue(): boolean {
    return this.#numHeavy % HEAVY_OPS_PER_POINT === 0;
  }

  /**
   * Adds `output` → enqueue → dequeue, and returns the last. An op's `depth` is its longest path from the inputs.
   * Collective ops start in the order of their depth, and could deadlock if it left out these two ops.
   */
  #addPoint(output: GraphNode): Predecessor {
    const queue = (this.#queue ??= this.#graph.placeholder('cancellation', [], DT.RESOURCE));
    const token = this.#graph.constant([], DT.INT32, Int32Array.of(0));
    const enqueueTypes = queueAttributes('Tcomponents', [DT.INT32]);
    const enqueue = this.#graph.addOperation('QueueEnqueueV2', [queue, [token]], enqueueTypes, [operationOf(output)]);
    const dequeueTypes = queueAttributes('component_types', [DT.INT32]);
    const afterEnqueue = [{ operation: enqueue, depth: output.depth + 1 }];
    const dequeue = this.#graph.addOperation('QueueDequeueV2', [queue], dequeueTypes, afterEnqueue);
    return { operation: dequeue, depth: output.depth + 2 };
  }

  /** The last points, for which no op waits. They must still run, or their tokens would stay in the queue. */
  get last(): readonly Pointer[] {
    return this.#lastPoints.map(({ operation }) => operation);
  }
}

/**
 * A product with a constant matrix, such as one of Winograd's transforms, does not count. A convolution thus has the same
 * points with either algorithm, so workers that choose differently can start their collective ops in one order.
 */
function isHeavy({ type, inputs }: AddedOp): boolean {
  return PRODUCT_OPS.has(type) && !(type === 'MatMul' && inputs.flat()[0]?.isConstant === true);
}
