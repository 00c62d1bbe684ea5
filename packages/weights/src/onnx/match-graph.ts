import type { Network } from '@circlet/backbone';
import type { NamedTensor, TensorMap } from '@circlet/checkpoint';
import { WeightsStructureError } from '../errors.ts';
import { channelsBehind, type Constant, type GraphOp, type GraphValue } from '../graph/graph.ts';
import { recordNetwork } from '../graph/record-network.ts';
import { fromTorch, torchShape } from '../layout.ts';
import type { OnnxGraph, OnnxNode } from './onnx-graph.ts';
import { embeddingsOf, isAlike, isSameOp, producerOf, unflattened } from './same-ops.ts';

type Norm = Extract<GraphOp, { kind: 'batchNorm' }>;

/** A value of ours, what makes the same there, and the norm that was merged into it. */
interface Pair {
  readonly ours: GraphValue;
  readonly theirs: OnnxNode | undefined;
  readonly merged: Norm | null;
}

export interface MatchedGraph {
  readonly tensors: TensorMap;
  /** Norms that were merged into the layer before them: here they only shift. */
  readonly numMerged: number;
}

/**
 * The weights of a network out of the graph of an ONNX file, by what they do and not by their names: exporters merge norms into the
 * convolutions before them, and call what comes of it as they like. Both graphs are walked from the embeddings to the images.
 *
 * @param given the initializers of the file
 * @throws WeightsStructureError where the graph is not that of the network
 */
export async function matchGraph(
  path: string,
  graph: OnnxGraph,
  given: TensorMap,
  network: Network,
): Promise<MatchedGraph> {
  const specs = [...network.parameters, ...network.buffers];
  const shapes = new Map(specs.map(({ name, shape }) => [name, { shape, values: new Float32Array(0) }]));
  const tensors = new Map<string, NamedTensor>();
  const met = new Map<GraphValue, OnnxNode | undefined>();
  const output = await recordNetwork(network, shapes);
  const theirs = embeddingsOf(graph, output) ?? producerOf(graph, graph.output);
  const open: Pair[] = [{ ours: output, theirs, merged: null }];
  let numMerged = 0;
  for (let pair = open.pop(); pair !== undefined; pair = open.pop()) {
    const { theirs, merged } = pair;
    const ours = unflattened(pair.ours);
    if (met.has(ours) && met.get(ours) === theirs) continue;
    if (ours.kind !== 'computed' || theirs === undefined || met.has(ours)) {
      if (ours.kind === 'computed' || theirs !== undefined) refuse(ours, theirs);
      continue;
    }
    met.set(ours, theirs);
    const { op } = ours;
    if (op.kind === 'batchNorm' && !isSameOp(op, theirs)) {
      numMerged += 1;
      tensors.set(op.scale.name, filled(op.scale, 1));
      tensors.set(op.offset.name, filled(op.offset, 0));
      tensors.set(op.mean.name, filled(op.mean, 0));
      tensors.set(op.variance.name, filled(op.variance, 1 - op.epsilon));
      open.push({ ours: op.x, theirs, merged: op });
      continue;
    }
    if (!isSameOp(op, theirs)) refuse(ours, theirs);
    takeWeights(op, theirs, merged);
    const [first, second] = theirs.inputs.map((name) => producerOf(graph, name));
    if (op.kind === 'add') {
      const isInOrder = isAlike(graph, op.a, first) && isAlike(graph, op.b, second);
      open.push({ ours: op.a, theirs: isInOrder ? first : second, merged: null });
      open.push({ ours: op.b, theirs: isInOrder ? second : first, merged: null });
    } else if ('x' in op) open.push({ ours: op.x, theirs: first, merged: null });
  }
  return { tensors, numMerged };

  function takeWeights(op: GraphOp, node: OnnxNode, merged: Norm | null): void {
    switch (op.kind) {
      case 'convolution':
        take(op.filter, node, 1);
        takeBias(op.bias ?? merged?.offset, node);
        break;
      case 'linear':
        take(op.weight, node, 1, channelsBehind(op.x));
        takeBias(op.bias ?? merged?.offset, node);
        break;
      case 'prelu':
        take(op.slope, node, 1);
        break;
      case 'batchNorm': {
        [op.scale, op.offset, op.mean, op.variance].forEach((part, index) => take(part, node, index + 1));
        // MXNet adds 2e-5 to a variance where we add 1e-5; what is less than float32 of that is no difference.
        const more = (node.numbers.get('epsilon') ?? op.epsilon) - op.epsilon;
        const { shape, values } = tensors.get(op.variance.name) as NamedTensor;
        if (Math.abs(more) > 1e-9)
          tensors.set(op.variance.name, { shape, values: values.map((value) => value + more) });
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

  /** The initializer that is an input of a node. */
  function take({ name, shape }: Constant, node: OnnxNode, input: number, channels: number = 0): void {
    const found = given.get(node.inputs[input] ?? '');
    const expected = torchShape(shape);
    // One number for each channel is [C, 1, 1] too.
    const isFound = expected.length === 1 ? found?.values.length === shape[0] : found?.shape.join() === expected.join();
    if (found === undefined || !isFound) {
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

/** The weights of an op tell where in the network it is. */
function describe(ours: GraphValue): string {
  if (ours.kind !== 'computed') return 'the images';
  const { op } = ours;
  const weight =
    op.kind === 'convolution' ? op.filter : op.kind === 'linear' ? op.weight : op.kind === 'prelu' ? op.slope : null;
  return weight === null ? `${op.kind} over [${ours.shape.slice(1).join(', ')}]` : `${op.kind} by ${weight.name}`;
}
