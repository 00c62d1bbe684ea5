import type { Network } from '@circlet/backbone';
import type { NamedTensor, TensorMap } from '@circlet/checkpoint';
import { type OnnxGraph, type OnnxNode, producersOf } from '@circlet/onnx';
import { WeightsStructureError } from '../errors.ts';
import { channelsBeforeFlatten, type Constant, type GraphOp, type GraphValue } from '../graph/graph.ts';
import { recordNetwork } from '../graph/record-network.ts';
import { fromTorch, torchShape } from '../layout.ts';
import { embeddingsOf, isAlike, isSameOp, producerOf, unflattened } from './same-ops.ts';

type Norm = Extract<GraphOp, { kind: 'batchNorm' }>;

/** `ours` is a value in our network, `theirs` the ONNX node for it, and `merged` a batch norm folded into that node. */
interface Pair {
  readonly ours: GraphValue;
  readonly theirs: OnnxNode | undefined;
  readonly merged: Norm | null;
}

export interface MatchedGraph {
  readonly tensors: TensorMap;
  /** The number of batch norms that the exporter folded into the layer before. Each loads as a plain bias. */
  readonly numMerged: number;
}

/**
 * Identifies an ONNX file's weights by their position in its graph. Names do not suffice, because exporters fold batch
 * norms into convolutions and rename the results. Both graphs are walked together, from the embeddings back to the
 * images.
 *
 * @throws WeightsStructureError if the graphs differ
 */
export async function matchGraph(
  path: string,
  { nodes, outputs }: OnnxGraph,
  initializers: TensorMap,
  network: Network,
): Promise<MatchedGraph> {
  const graph = { producers: producersOf(nodes), output: outputs[0] ?? '' };
  const specs = [...network.parameters, ...network.buffers];
  const placeholders = new Map(specs.map(({ name, shape }) => [name, { shape, values: new Float32Array(0) }]));
  const tensors = new Map<string, NamedTensor>();
  const visited = new Map<GraphValue, OnnxNode | undefined>();
  const output = await recordNetwork(network, placeholders);
  // The walk starts before any final classifier. Failing that, it starts at the output and reports the mismatch.
  const theirs = embeddingsOf(graph, output) ?? producerOf(graph, graph.output);
  const stack: Pair[] = [{ ours: output, theirs, merged: null }];
  let numMerged = 0;
  for (let pair = stack.pop(); pair !== undefined; pair = stack.pop()) {
    const { theirs, merged: foldedNorm } = pair;
    const ours = unflattened(pair.ours); // Flatten ops have no weights, and are skipped in both graphs.
    if (visited.has(ours) && visited.get(ours) === theirs) continue;
    // A branch ends at the images, which no node computes. Both graphs must reach them together.
    if (ours.kind !== 'computed' && theirs === undefined) continue;
    // The graphs differ if only one has ended, or if this value was matched with another node.
    if (ours.kind !== 'computed' || theirs === undefined || visited.has(ours)) refuse(ours, theirs);
    visited.set(ours, theirs);
    const { op } = ours;
    if (op.kind === 'batchNorm' && !isSameOp(op, theirs)) {
      // The exporter folded this norm away. It becomes the identity, and later takes the folded layer's bias.
      numMerged += 1;
      tensors.set(op.scale.name, filled(op.scale, 1));
      tensors.set(op.offset.name, filled(op.offset, 0));
      tensors.set(op.mean.name, filled(op.mean, 0));
      tensors.set(op.variance.name, filled(op.variance, 1 - op.epsilon));
      stack.push({ ours: op.x, theirs, merged: op });
      continue;
    }
    if (!isSameOp(op, theirs)) refuse(ours, theirs);
    takeWeights(op, theirs, foldedNorm);
    const [first, second] = theirs.inputs.map((name) => producerOf(graph, name));
    if (op.kind === 'add') {
      const isInOrder = isAlike(graph, op.a, first) && isAlike(graph, op.b, second);
      stack.push({ ours: op.a, theirs: isInOrder ? first : second, merged: null });
      stack.push({ ours: op.b, theirs: isInOrder ? second : first, merged: null });
    } else if ('x' in op) stack.push({ ours: op.x, theirs: first, merged: null });
  }
  return { tensors, numMerged };

  /** Copies a node's weights into `tensors`. A node's input 0 is x, input 1 its weight, and input 2 its bias. */
  function takeWeights(op: GraphOp, node: OnnxNode, foldedNorm: Norm | null): void {
    switch (op.kind) {
      case 'convolution':
        take(op.filter, node, 1);
        takeBias(op.bias ?? foldedNorm?.offset, node);
        break;
      case 'linear':
        take(op.weight, node, 1, channelsBeforeFlatten(op.x));
        takeBias(op.bias ?? foldedNorm?.offset, node);
        break;
      case 'prelu':
        take(op.slope, node, 1);
        break;
      case 'batchNorm': {
        [op.scale, op.offset, op.mean, op.variance].forEach((part, index) => take(part, node, index + 1));
        // MXNet's epsilon is 2e-5 and Circlet's 1e-5. A difference beyond rounding goes into the variance.
        const { epsilon } = node.attributes;
        const epsilonDifference = typeof epsilon === 'number' ? epsilon - op.epsilon : 0;
        const { shape, values } = tensors.get(op.variance.name) as NamedTensor;
        if (Math.abs(epsilonDifference) > 1e-9)
          tensors.set(op.variance.name, { shape, values: values.map((value) => value + epsilonDifference) });
        break;
      }
      default: // Without weights.
    }
  }

  function takeBias(bias: Constant | undefined, node: OnnxNode): void {
    if (node.inputs[2] === undefined) return;
    if (bias === undefined) throw differs('a layer without bias', nameOf(node));
    take(bias, node, 2);
  }

  /** Loads a constant from an input of the node. `channels` is 0 unless a linear layer reads a flattened map. */
  function take({ name, shape }: Constant, node: OnnxNode, input: number, channels: number = 0): void {
    const found = initializers.get(node.inputs[input] ?? '');
    const expected = torchShape(shape);
    // ONNX may store a per-channel vector as [C, 1, 1].
    const hasShape =
      expected.length === 1 ? found?.values.length === shape[0] : found?.shape.join() === expected.join();
    if (found === undefined || !hasShape) {
      const got = `${found === undefined ? 'no weights' : `[${found.shape.join(', ')}]`} of ${nameOf(node)}`;
      throw differs(`${name} of shape [${expected.join(', ')}]`, got);
    }
    tensors.set(name, { shape, values: fromTorch(found.values, { shape, channels }) });
  }

  function refuse(ours: GraphValue, theirs: OnnxNode | undefined): never {
    throw differs(describe(ours), nameOf(theirs));
  }

  function differs(expected: string, got: string): WeightsStructureError {
    return new WeightsStructureError(path, network.name, `expected ${expected}, got ${got}`);
  }
}

function filled({ shape }: Constant, value: number): NamedTensor {
  return { shape, values: new Float32Array(shape[0] ?? 0).fill(value) };
}

function nameOf(node: OnnxNode | undefined): string {
  return node === undefined ? 'its input' : `${node.opType} ${node.name}`;
}

/** Describes a value for a message, by its weight's name if it has one. */
function describe(ours: GraphValue): string {
  if (ours.kind !== 'computed') return 'the images';
  const { op } = ours;
  if (op.kind === 'convolution') return `${op.kind} by ${op.filter.name}`;
  if (op.kind === 'linear') return `${op.kind} by ${op.weight.name}`;
  if (op.kind === 'prelu') return `${op.kind} by ${op.slope.name}`;
  return `${op.kind} over [${ours.shape.slice(1).join(', ')}]`;
}
