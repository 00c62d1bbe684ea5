import { unlessAborted } from '@circlet/common/internal/waiting';
import type { Pointer } from '../c-api/declarations.ts';
import { RecurringViews } from '../c-api/foreign-memory.ts';
import type { Collectives, Port, PortTimes } from '../engine.ts';
import type { Runtime } from '../runtime.ts';
import { type HostQueue, hostQueue } from './host-queue.ts';
import { emptyHostView, type HostView, hostView } from './host-view.ts';
import { floats as float32TypesFor, type CollectiveNode } from './collective-graph.ts';

/**
 * The JavaScript side of a graph's collective ops. It takes each op's tensors from the outbound
 * queue, all-reduces or all-gathers them, and puts the results into the inbound queue. Ops start in order within each
 * of two lanes, which are like CUDA streams: `bulk` for gradient buckets, and `urgent` for all others.
 */
export interface CollectiveServer extends Disposable {
  readonly ops: readonly Port[];
  /** The queues' handles, in the order of the function's inputs. */
  readonly queues: readonly Pointer[];
  /**
   * Serves every op once. The promises reject when a collective op fails or the run is cancelled. Until all of them
   * have settled, native calls may still use the cancellation manager and the queues.
   */
  serve(
    collectives: Collectives,
    signal: AbortSignal,
    cancellation: Pointer,
    onPort?: (times: PortTimes) => void,
  ): readonly Promise<void>[];
  /** Removes what a cancelled execution of the graph left in the queues, so that the next one starts clean. */
  drain(): void;
}

/** Four buckets can cross the network while the next is summed within its host and the one before is gathered there. */
const MAX_IN_FLIGHT = { bulk: 6, urgent: 1 };

const QUEUE_CAPACITY = 1;

/** An all-reduce gets a longer tensor in pieces of 16 MiB, because opening one large view starts a garbage collection. */
const MAX_PIECE_LENGTH = 2 ** 22;

interface ServedCollective extends Port {
  readonly node: CollectiveNode;
  readonly outbound: HostQueue;
  readonly inbound: HostQueue;
  readonly views: RecurringViews;
}

export function createCollectiveServer(
  runtime: Runtime,
  program: string,
  nodes: readonly CollectiveNode[],
): CollectiveServer {
  const ops: ServedCollective[] = nodes.map((node, index) => ({
    name: node.name,
    kind: node.kind,
    lane: node.lane,
    index,
    // With `bf16Pairs`, each float32 word holds two bfloat16 values.
    numElements: node.lengths.reduce((sum, length) => sum + length, 0) * (node.bf16Pairs === true ? 2 : 1),
    ...(node.bf16Pairs === true ? { bf16Pairs: true } : {}),
    ...(node.acrossHosts && { acrossHosts: true }),
    ...(node.counts === undefined ? {} : { counts: node.counts }),
    ...(node.operation === undefined ? {} : { operation: node.operation }),
    node,
    outbound: hostQueue(runtime, `${program}/collective${index}/out`, float32TypesFor(node.lengths), QUEUE_CAPACITY),
    inbound: hostQueue(
      runtime,
      `${program}/collective${index}/in`,
      float32TypesFor(node.resultLengths),
      QUEUE_CAPACITY,
    ),
    views: new RecurringViews(),
  }));
  const queues = ops.flatMap((op) => [op.outbound, op.inbound]);

  return {
    ops,
    queues: queues.map(({ resource }) => resource),
    serve: (collectives, signal, cancellation, onPort) =>
      (['urgent', 'bulk'] as const).flatMap((lane) =>
        serveLane(runtime, ops, lane, collectives, signal, cancellation, onPort),
      ),
    drain: () => queues.forEach((queue) => queue.drain()),
    [Symbol.dispose]: () => queues.forEach((queue) => queue[Symbol.dispose]()),
  };
}

/** Pipelines a lane's ops. Each is dequeued from the graph, waits for its turn, and is exchanged with the ranks. */
function serveLane(
  runtime: Runtime,
  ops: readonly ServedCollective[],
  lane: Port['lane'],
  collectives: Collectives,
  signal: AbortSignal,
  cancellation: Pointer,
  onPort: (times: PortTimes) => void = () => undefined,
): Promise<void>[] {
  const exchanges: Promise<void>[] = [];
  let lastDequeue: Promise<unknown> = Promise.resolve();
  let lastReady: Promise<void> = Promise.resolve();
  let lastEndMs = 0;
  // The time in which ops overlap counts for the earlier one.
  const report = (times: PortTimes): void => {
    onPort({ ...times, beginMs: Math.max(times.beginMs, lastEndMs) });
    lastEndMs = times.endMs;
  };
  for (const op of ops.filter((each) => each.lane === lane)) {
    // Tensors are dequeued ahead of the communication, one op at a time, so a lane blocks only one pool thread.
    const outbound = lastDequeue.then(() => takeOutbound(runtime, op, cancellation));
    // An op starts once its tensors have arrived, the previous op has started, and the op MAX_IN_FLIGHT places
    // before it has ended. All ranks thus communicate in the same order.
    const ready = Promise.all([outbound, lastReady, exchanges.at(-MAX_IN_FLIGHT[lane])]);
    const releaseAndRethrow = (error: unknown): never => {
      void outbound.then(({ release }) => release(), noop);
      throw error;
    };
    exchanges.push(
      ready.then(([tensors]) => exchange(runtime, op, tensors, collectives, signal, report), releaseAndRethrow),
    );
    lastDequeue = outbound;
    lastReady = ready.then(noop);
  }
  // The two chains are returned too, so that the caller waits for a pending dequeue and handles their rejections.
  return [lastDequeue.then(noop), lastReady, ...exchanges];
}

/** The tensors that a graph has put into an op's outbound queue, as views in host memory. */
interface OutboundTensors {
  readonly views: readonly HostView[];
  /** When the tensors left the graph, by `performance.now()`. */
  readonly leftMs: number;
  release(): void;
}

async function takeOutbound(runtime: Runtime, op: ServedCollective, cancellation: Pointer): Promise<OutboundTensors> {
  const handles = await op.outbound.dequeue(cancellation);
  const leftMs = performance.now();
  const views = handles.map((handle, index) =>
    hostView(runtime, handle, op.views, piecesOf(op, op.node.lengths[index] ?? 0)),
  );
  handles.forEach((handle) => runtime.api.TFE_DeleteTensorHandle(handle));
  return { views, leftMs, release: () => views.forEach((view) => view[Symbol.dispose]()) };
}

function piecesOf({ kind }: Port, length: number): number[] {
  if (kind !== 'allReduce' || length === 0) return [length];
  return Array.from({ length: Math.ceil(length / MAX_PIECE_LENGTH) }, (_, index) =>
    Math.min(MAX_PIECE_LENGTH, length - index * MAX_PIECE_LENGTH),
  );
}

/** Runs one collective op, and returns the result to the graph. */
async function exchange(
  runtime: Runtime,
  op: ServedCollective,
  { views, leftMs, release }: OutboundTensors,
  collectives: Collectives,
  signal: AbortSignal,
  onPort: (times: PortTimes) => void,
): Promise<void> {
  const beginMs = performance.now();
  const exchanged = runCollective(runtime, op, views, collectives, signal);
  const releaseAll = (results: readonly Pointer[] = []): void => {
    release();
    results.forEach((handle) => runtime.api.TFE_DeleteTensorHandle(handle));
  };
  let released: Promise<void> | undefined;
  try {
    // This never blocks: the queue has room for one element and is empty.
    op.inbound.enqueue(await unlessAborted(exchanged, signal));
    onPort({ port: op, leftMs, beginMs, endMs: performance.now() });
  } finally {
    // An abort throws at once, while the op may still use the memory. So the release always waits for the op.
    released = exchanged.then(releaseAll, () => releaseAll());
  }
  await released; // Only a success gets here. Awaiting inside `finally` would delay an abort.
}

/** Returns the handles of the op's results, which the caller must delete. */
async function runCollective(
  runtime: Runtime,
  op: ServedCollective,
  views: readonly HostView[],
  collectives: Collectives,
  signal: AbortSignal,
): Promise<readonly Pointer[]> {
  signal.throwIfAborted();
  const buffers = views.flatMap(({ pieces }) => pieces);
  const [length = 0] = op.node.resultLengths;
  using resultView = op.kind === 'allReduce' ? null : emptyHostView(runtime, op.views, length);
  try {
    if (resultView === null) {
      // The sum is computed in place, because no other op uses this memory (collective-graph.ts).
      await collectives.allReduce(op, buffers, signal);
      return views.map((view) => view.toHandle());
    }
    const [input, out] = [buffers[0], resultView.pieces[0]] as [Float32Array, Float32Array];
    const result = await (op.kind === 'allGather'
      ? collectives.allGather(op, input, signal, out)
      : collectives.reduceScatter?.(op, input, signal));
    if (result?.length !== length) {
      throw new RangeError(`collective op '${op.name}' expected ${length} values, got ${result?.length ?? 'none'}`);
    }
    if (result !== out) out.set(result);
    return [resultView.toHandle()];
  } catch (error) {
    // A failed op ends at once, while a socket or the cipher may still read its memory. Neither says for how long, but
    // both hold a reference meanwhile.
    for (const view of [...views, resultView]) view?.abandon();
    throw error;
  }
}

function noop(): void {}
