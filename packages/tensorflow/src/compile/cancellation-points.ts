import type { Pointer } from '../c-api/declarations.ts';
import { DT } from '../dtypes.ts';
import { type Graph, type GraphNode, operationOf, type Predecessor } from './graph.ts';
import { queueAttributes } from './host-queue.ts';
import { PRODUCT_OPS } from './precision.ts';

/** With this spacing, a training step of IResNet100 on two cores checks for cancellation every 20 ms. */
const HEAVY_OPS_PER_POINT = 2;

/**
 * Lets a running CPU graph be cancelled promptly. TensorFlow checks for cancellation only in ops that block, so a step
 * of convolutions would otherwise run on for seconds.
 *
 * After every second heavy op (a convolution or matrix product), this adds a cancellation point: one op enqueues a
 * dummy token and another dequeues it. Both fail at once in a cancelled execution, and the fourth heavy op after them
 * waits for them. Heavy ops thus wait only for ones that were added earlier, and four may still run at once.
 *
 * A node's `depth` is its longest path from the inputs. Collective ops start in the order of their depth, so the waits
 * that are added here count towards it, which keeps that order free of deadlocks.
 */
export class CancellationPoints {
  readonly #graph: Graph;
  readonly #enabled: boolean;
  #queue: GraphNode | null = null;
  #numHeavy = 0;
  /** The dequeue ops of the last two points, the earlier one first. */
  #lastPoints: Predecessor[] = [];

  /** @param enabled - With false, no point is added. */
  constructor(graph: Graph, enabled: boolean = true) {
    this.#graph = graph;
    this.#enabled = enabled;
  }

  /** The placeholder for the token queue, or null if the graph has no point. */
  get queue(): GraphNode | null {
    return this.#queue;
  }

  /** Returns the ops for which a new op of this type must wait. */
  before(op: string): readonly Predecessor[] {
    return PRODUCT_OPS.has(op) && this.#numHeavy % HEAVY_OPS_PER_POINT === 0 ? this.#lastPoints.slice(0, 1) : [];
  }

  /** Adds a point after a new op if one is due. `output` is the op's first output. */
  after(op: string, output: GraphNode | undefined): void {
    if (!this.#enabled || output === undefined || !PRODUCT_OPS.has(op)) {
      return;
    }
    if (this.#numHeavy % HEAVY_OPS_PER_POINT === 0) {
      this.#queue ??= this.#graph.placeholder('cancellation', [], DT.RESOURCE);
      const token = this.#graph.constant([], DT.INT32, Int32Array.of(0));
      const enqueue = this.#graph.addOperation(
        'QueueEnqueueV2',
        [this.#queue, [token]],
        queueAttributes('Tcomponents', [DT.INT32]),
        [operationOf(output)],
      );
      const dequeue = this.#graph.addOperation(
        'QueueDequeueV2',
        [this.#queue],
        queueAttributes('component_types', [DT.INT32]),
        [{ operation: enqueue, depth: output.depth + 1 }],
      );
      this.#lastPoints = [...this.#lastPoints.slice(-1), { operation: dequeue, depth: output.depth + 2 }];
    }
    this.#numHeavy++;
  }

  /** The last points, for which no op waits. They must still run, or their tokens would stay in the queue. */
  get last(): readonly Pointer[] {
    return this.#lastPoints.map(({ operation }) => operation);
  }
}
