import { BackboneOptionsError } from '@circlet/common/errors';
import { readable } from '@circlet/common/readable';
import { numElements } from '@circlet/common/values';
import { dependentsOf, nodesFor, type OnnxGraph, type OnnxNode, producersOf } from './graph.ts';
import type { Plan } from './plan.ts';

/** These ops may lie between a classifier's linear layer and the graph's output. */
const PASSING_OPS = /^(Add|Cast|Dropout|Flatten|Identity|LogSoftmax|Reshape|Sigmoid|Softmax|Squeeze)$/;
const CLASSIFIER_NAME = /classif|logits|predictions/i;
const EMBEDDING_NAME = /embed|feat|pooler/i;
/** Embeddings have a multiple of this many features, and a number of classes, such as 1,000, rarely is one. */
const FEATURE_MULTIPLE = 16;

/**
 * Chooses the tensor that a graph's embeddings come from: a matrix, preferably one named like an embedding, or else the
 * first output. If that output holds class scores, the classifier's input is chosen instead.
 */
export function defaultOutput(graph: OnnxGraph, { types }: Plan): string {
  // An output with one number for each image is a norm or a quality score, as AdaFace and MagFace return.
  const widthOf = (name: string): number => numElements(types.get(name)?.shape.slice(1) ?? []);
  const candidates = graph.outputs.filter((name) => widthOf(name) > 1 && types.get(name)?.dtype === 'float32');
  // An output with only a few numbers more likely holds attributes or visibility scores, so it is sorted last.
  const isNarrow = (name: string): number => Number(widthOf(name) < FEATURE_MULTIPLE);
  const matrices = candidates
    .filter((name) => types.get(name)?.shape.length === 2)
    .sort((a, b) => isNarrow(a) - isNarrow(b));
  const named = (pattern: RegExp): string | undefined => matrices.find((name) => pattern.test(name));
  const unlikeScores = matrices.find((name) => !CLASSIFIER_NAME.test(name));
  const output =
    named(/image_embed/i) ??
    named(EMBEDDING_NAME) ??
    unlikeScores ??
    matrices[0] ??
    candidates[0] ??
    graph.outputs[0] ??
    '';
  if (types.get(output)?.shape.length !== 2 || EMBEDDING_NAME.test(output)) return output;
  return beforeClassifier(graph, output, types.get(output)?.shape[1] ?? 0);
}

/**
 * Walks back from `output` to the last linear layer. It returns that layer's input if the layer is a classifier, and
 * otherwise `output`. Embedding models end in a linear layer too, so the width, a softmax or the names must tell.
 */
function beforeClassifier(graph: OnnxGraph, output: string, width: number): string {
  const producers = producersOf(graph.nodes);
  const activations = activationsOf(graph);
  const path: OnnxNode[] = [];
  let node = producers.get(output);
  while (node !== undefined && !path.includes(node)) {
    path.push(node);
    const [input = '', ...others] = node.inputs.filter((name) => activations.has(name));
    if (others.length > 0) break;
    if (['Gemm', 'MatMul', 'Conv'].includes(node.opType)) {
      const weights = (): string[] => path.flatMap(({ inputs }) => inputs.filter((name) => !activations.has(name)));
      const isClassifier =
        width % FEATURE_MULTIPLE !== 0 ||
        path.some(({ opType }) => opType.endsWith('Softmax')) ||
        [output, ...weights()].some((name) => CLASSIFIER_NAME.test(name));
      if (!isClassifier) return output;
      const previous = producers.get(input);
      return previous?.opType === 'Dropout' ? (previous.inputs[0] as string) : input;
    }
    node = PASSING_OPS.test(node.opType) ? producers.get(input) : undefined;
  }
  return output;
}

/** Returns the names of the tensors that depend on the image, unlike weights and constants. */
function activationsOf({ nodes, inputs }: OnnxGraph): ReadonlySet<string> {
  const inputNames = inputs.map(({ name }) => name);
  return dependentsOf(nodes, inputNames);
}

/**
 * Throws unless the graph computes `output` from the image. The error suggests the outputs and the last activations.
 */
export function assertActivation(graph: OnnxGraph, output: string): void {
  const activations = activationsOf(graph);
  if (activations.has(output) && !graph.inputs.some(({ name }) => name === output)) return;
  const inner = graph.nodes
    .filter(
      ({ opType, outputs: [name = ''] }) =>
        activations.has(name) && !graph.outputs.includes(name) && opType !== 'Shape',
    )
    .slice(-8)
    .map(({ opType, outputs }) => `${outputs[0] ?? ''} (${opType})`);
  throw new BackboneOptionsError('onnx', [
    `the graph computes no tensor ${readable(output, 200)} from the image. Choose one of its outputs, ` +
      `${readable(graph.outputs.join(', '), 400)}, or an inner tensor. The last are ${readable(inner.join(', '), 1000)}`,
  ]);
}

type Layer = readonly [opType: string, attributes?: OnnxNode['attributes'], ...otherInputs: string[]];

/**
 * Returns nodes that pool a graph's `output` to [batch, features]. Maps are averaged. Tokens give a class token if they
 * have one, and otherwise their mean. The nodes are valid in every op set.
 *
 * @param imageInput The name of the graph's input.
 * @param imageSize The height and the width, which tell NCHW maps from NHWC ones.
 */
export function poolingNodes(plan: Plan, imageInput: string, output: string, imageSize: readonly number[]): OnnxNode[] {
  const shape = plan.types.get(output)?.shape ?? [];
  const average: Layer[] = [['GlobalAveragePool'], ['Flatten']];
  if (shape.length === 2) return [];
  if (shape.length === 4) {
    const toNchw: Layer[] = isChannelsLast(shape, imageSize) ? [['Transpose', { perm: [0, 3, 1, 2] }]] : [];
    return chain(output, [...toNchw, ...average]);
  }
  if (shape.length !== 3) {
    throw new BackboneOptionsError('onnx', [
      `the tensor ${readable(output, 200)} has the shape [${shape.join(', ')}]. Choose features [N, D], tokens [N, T, D] or maps [N, C, H, W]`,
    ]);
  }
  // Three axes are either features [N, D, 1] or tokens [N, T, D].
  if (shape[2] === 1) return chain(output, [['Flatten']]);
  if (!hasClassToken(plan, imageInput, output)) return chain(output, [['Transpose', { perm: [0, 2, 1] }], ...average]);
  const zero = { dtype: 'int32', shape: [], values: Int32Array.of(0) } as const;
  const index = `${output}/embedding.index`;
  return [
    { opType: 'Constant', name: index, inputs: [], outputs: [index], attributes: { value: zero } },
    ...chain(output, [['Gather', { axis: 1 }, index]]),
  ];
}

/** Guesses a map's layout from the image's aspect ratio. For a 256×128 image, [N, 8, 4, 512] is NHWC. */
function isChannelsLast(shape: readonly number[], [height = 1, width = 1]: readonly number[]): boolean {
  const aspectError = (h: number, w: number): number => Math.abs(Math.log((h * width) / (w * height)));
  const [, rows = 1, columns = 1, channels = 1] = shape;
  const [, , nchwRows = 1, nchwColumns = 1] = shape;
  const fitsBetter = aspectError(rows, columns) < aspectError(nchwRows, nchwColumns);
  return nchwRows * nchwColumns > 1 && fitsBetter && channels > columns;
}

/** A class token does not depend on the image, and is concatenated in front of tokens that do. */
function hasClassToken({ types, steps }: Plan, input: string, output: string): boolean {
  const activations = dependentsOf(steps, [input]);
  return nodesFor(steps, [output]).some(
    ({ opType, inputs: [first = '', ...others] }) =>
      opType === 'Concat' &&
      !activations.has(first) &&
      types.get(first)?.shape.length === 3 &&
      others.some((name) => activations.has(name)),
  );
}

/** Returns a linear layer, whose parameters are its node's second and third input. */
export function linearNode(input: string): OnnxNode {
  return chain(input, [['Gemm', { transB: 1 }, 'embedding.weight', 'embedding.bias']])[0] as OnnxNode;
}

/** Connects layers in sequence. Each result is named after its input, so names stay unique if a head is added twice. */
function chain(input: string, layers: readonly Layer[]): OnnxNode[] {
  let last = input;
  return layers.map(([opType, attributes = {}, ...others]) => {
    const inputs = [last, ...others];
    last = `${last}/embedding.${opType}`;
    return { opType, name: last, inputs, outputs: [last], attributes };
  });
}
