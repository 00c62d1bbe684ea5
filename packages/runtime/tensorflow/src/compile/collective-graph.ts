import type { Pointer } from '../c-api/declarations.ts';
import { DT, numElements } from '../dtypes.ts';
import type { DeviceLayout } from '../engine.ts';
import type { CollectiveRequest } from './collective-request.ts';
import { DeviceCollectives } from './device-collectives.ts';
import { boolAttribute, type Graph, type GraphNode, stringAttribute, typeAttribute } from './graph.ts';
import { queueAttributes } from './host-queue.ts';

/**
 * A collective op inside a graph. The graph puts its tensors into an outbound queue, JavaScript all-reduces
 * or all-gathers them (collective-server.ts), and the graph takes the results from an inbound queue. Other ops keep running
 * meanwhile.
 */
export interface CollectiveNode extends CollectiveRequest {
  /** The number of elements of each tensor that is sent. */
  readonly lengths: readonly number[];
  /** The number of elements of each tensor that is received. */
  readonly resultLengths: readonly number[];
  /** These are the placeholders for the two queues. */
  readonly outbound: GraphNode;
  readonly inbound: GraphNode;
  readonly enqueue: Pointer;
  /** It must run even if no op uses the result, which would otherwise stay in the queue and block the next execution. */
  readonly dequeue: Pointer;
  /** The longest path of ops from the graph's inputs to the sent tensors. Collective ops start in this order. */
  readonly depth: number;
}

/** Smaller tensors are sent concatenated, because each costs the host 15 µs, as much as copying 64 KiB twice. */
const MIN_UNCOPIED_ELEMENTS = 16_384;

/**
 * A bucket is padded to a multiple of this many words. That gives 1 to 8 ranks equal shares that start at multiples of 16 bytes,
 * so the programs that pack and read the bucket stay the same when a node loses a rank.
 */
const SHARED_WORDS = 4 * 840;

/**
 * Adds collective ops to a graph. With NCCL on several nodes, a bucket is reduce-scattered within each node, its shares are
 * summed between the nodes through the host, and they are then all-gathered. An urgent op would have to leave the graph in
 * any case, so the host performs all of it.
 */
export class CollectiveGraph {
  /** The ops that pass through the host. */
  readonly ops: CollectiveNode[] = [];
  /** If this is set, it performs all ops of a single node, or the buckets' phases within each of several. */
  readonly onDevice: DeviceCollectives | null;
  readonly worldSize: number;
  readonly #graph: Graph;
  readonly #numShares: number | null;

  constructor(graph: Graph, worldSize: number = 1, layout: DeviceLayout | null = null) {
    this.onDevice = layout && new DeviceCollectives(graph);
    this.#numShares = layout?.numShares ?? null;
    this.#graph = graph;
    this.worldSize = worldSize;
  }

  /** All-reduces float32 tensors in one collective op, and returns their flattened sums in the same order. */
  allReduce(request: Omit<CollectiveRequest, 'kind'>, values: readonly GraphNode[]): GraphNode[] {
    const name = this.#numbered(request.name);
    if (this.#numShares !== null && request.lane === 'bulk')
      return this.#allReduceInShares({ ...request, name }, values);
    const small = values.filter((value) => !isSentSeparately(value));
    const sent = values
      .filter(isSentSeparately)
      .map((value, index) => this.#unshared(value, `${name}/${index}`, request));
    if (small.length > 0) sent.push(this.#concatenated(small, name));
    const sums = this.#addOp({ ...request, name, kind: 'allReduce' }, sent, sent.map(lengthOf));
    // `sums` is [...large, all small ones]. The last is taken off and split, and both lists are merged in input order.
    const smallSums = small.length > 0 ? this.#graph.split(sums.pop() as GraphNode, small.map(lengthOf)) : [];
    return values.map((value) => (isSentSeparately(value) ? sums : smallSums).shift() as GraphNode);
  }

  /**
   * Rounds floating-point tensors to bfloat16, all-reduces them as one buffer, and returns their flattened sums in
   * float32. Each float32 word of the op carries two values.
   */
  allReduceInBf16(request: Omit<CollectiveRequest, 'kind'>, values: readonly GraphNode[]): GraphNode[] {
    const graph = this.#graph;
    const rounded = (value: GraphNode) => (value.dtype === DT.BFLOAT16 ? value : graph.cast(value, DT.BFLOAT16));
    // Zeros pad the length to an even 2N. The buffer then goes from bfloat16 [N, 2] to float32 [N] and back.
    const parts = [...values.map(rounded), ...this.#padding(values, /* valuesPerWord */ 2).map(rounded)];
    const packed = graph.concat(parts);
    const words = graph.bitcast(graph.reshape(packed, [lengthOf(packed) / 2, 2]), DT.FLOAT);
    const [summed] = this.allReduce({ ...request, bf16Pairs: true }, [words]) as [GraphNode];
    const sums = graph.cast(graph.reshape(graph.bitcast(summed, DT.BFLOAT16), packed.shape), DT.FLOAT);
    return graph.split(sums, parts.map(lengthOf)).slice(0, values.length);
  }

  /** All-gathers or reduce-scatters a float32 tensor, and returns the flattened result. */
  exchange(request: CollectiveRequest, value: GraphNode, resultLength: number): GraphNode {
    const name = this.#numbered(request.name);
    const sent = isSentSeparately(value) ? this.#unshared(value, name, request) : this.#concatenated([value], name);
    return this.#addOp({ ...request, name }, [sent], [resultLength])[0] as GraphNode;
  }

  #allReduceInShares(request: Omit<CollectiveRequest, 'kind'>, values: readonly GraphNode[]): GraphNode[] {
    const devices = this.onDevice as DeviceCollectives;
    const numShares = this.#numShares as number;
    const parts = [...values, ...this.#padding(values, /* valuesPerWord */ 1)];
    const share = devices.scatter(request, this.#graph.concat(parts), numShares);
    const sent = this.#unshared(share, request.name, request);
    const [sums] = this.#addOp({ ...request, kind: 'allReduce', acrossHosts: true }, [sent], [lengthOf(sent)]);
    return this.#graph.split(devices.gather(sums as GraphNode, numShares), parts.map(lengthOf)).slice(0, values.length);
  }

  /** Returns the zeros, if any, with which the values fill whole words and equal shares. */
  #padding(values: readonly GraphNode[], valuesPerWord: number): GraphNode[] {
    const numShares = this.#numShares;
    const words = numShares === null ? 1 : SHARED_WORDS * (SHARED_WORDS % numShares === 0 ? 1 : numShares);
    const unit = words * valuesPerWord;
    const missing = (unit - (values.reduce((sum, value) => sum + lengthOf(value), 0) % unit)) % unit;
    return missing === 0 ? [] : [this.#graph.constant([missing], DT.FLOAT, new Float32Array(missing))];
  }

  /** Appends a number, so that ops with the same name can be told apart. */
  #numbered(name: string): string {
    return `${name}#${this.ops.length + (this.onDevice?.effects.length ?? 0)}`;
  }

  #addOp(request: CollectiveRequest, sent: readonly GraphNode[], resultLengths: readonly number[]): GraphNode[] {
    if (this.onDevice !== null && this.#numShares === null) return this.onDevice.add(request, sent, resultLengths);
    const graph = this.#graph;
    const index = this.ops.length;
    const outbound = graph.placeholder(`outbound_${index}`, [], DT.RESOURCE);
    const inbound = graph.placeholder(`inbound_${index}`, [], DT.RESOURCE);
    const enqueue = graph.addOperation(
      'QueueEnqueueV2',
      [outbound, sent],
      queueAttributes('Tcomponents', floats(sent)),
    );
    const resultTypes = queueAttributes('component_types', floats(resultLengths));
    const received = graph.add('QueueDequeueV2', [inbound], resultTypes, resultLengths.length);
    const depth = Math.max(...sent.map((node) => node.depth));
    const lengths = sent.map(lengthOf);
    const dequeue = (received[0] as GraphNode).output.oper;
    this.ops.push({ ...request, lengths, resultLengths, outbound, inbound, enqueue, dequeue, depth });
    // A dequeued tensor has no static shape. Its only input is the queue, so it takes its depth from those sent.
    return received.map((node, result) => graph.reshape({ ...node, depth: depth + 1 }, [resultLengths[result] ?? 0]));
  }

  /**
   * Returns the flattened value in memory that no other op uses, because on a CPU the all-reduce sums in place.
   * Snapshot forwards its input's memory if nothing else refers to it, as with most gradients, and otherwise copies it.
   * The attribute keeps TensorFlow from merging this op with an equal one of another collective op.
   */
  #unshared(value: GraphNode, name: string, { lane }: Pick<CollectiveRequest, 'lane'>): GraphNode {
    const flat = this.#graph.reshape(value, [lengthOf(value)]);
    // NCCL writes an urgent op's result into new memory.
    if (this.onDevice !== null && this.#numShares === null && lane === 'urgent') return flat;
    return this.#graph.add1(
      'Snapshot',
      [flat],
      [typeAttribute('T', DT.FLOAT), stringAttribute('_circlet_collective', name)],
    );
  }

  /**
   * Concatenates the values into new memory. The extra empty operand is not a constant, so TensorFlow can neither skip
   * the copy nor fold constants into one buffer that every run would sum into.
   */
  #concatenated(values: readonly GraphNode[], name: string): GraphNode {
    const graph = this.#graph;
    const zeroLength = graph.constant([1], DT.INT32, Int32Array.of(0));
    const empty = graph.add1('Empty', [zeroLength], [typeAttribute('dtype', DT.FLOAT), boolAttribute('init', false)]);
    return graph.concat([...values, empty], [stringAttribute('_circlet_collective', name)]);
  }
}

/** Sorts ops by depth, then by creation. No op then depends on a later one, so the ranks cannot deadlock. */
export function startOrder(ops: readonly CollectiveNode[]): CollectiveNode[] {
  return [...ops].sort((a, b) => a.depth - b.depth || ops.indexOf(a) - ops.indexOf(b));
}

/** Whether a value is sent in its own memory, instead of being concatenated with others. */
function isSentSeparately(value: GraphNode): boolean {
  // TensorFlow would compute the Snapshot of a constant once, and every run would sum into the same memory.
  return lengthOf(value) >= MIN_UNCOPIED_ELEMENTS && !value.isConstant;
}

function lengthOf({ shape }: GraphNode): number {
  return numElements(shape);
}

/** Returns the types of a queue's element that holds one float32 tensor for each item. */
export function floats(items: readonly unknown[]): number[] {
  return items.map(() => DT.FLOAT);
}
