// Finds what a graph expects of its images: which input takes them, and whether the graph scales them itself.
// For example, a graph may begin with Div(255), Sub(0.5), Div(0.5) and Conv. Its Conv then reads (x − 127.5) / 127.5,
// which makes sense only for pixels from 0 to 255.
import { type OnnxGraph, type OnnxNode, type OnnxTensor, producersOf, readsOf } from './graph.ts';

/** The range of pixels that a graph takes, where its first nodes or its input's type show it. */
export interface InputRange {
  /** The value of a white pixel. Black is 0. */
  readonly white: 1 | 255;
  /** Says how the graph shows it, as in `its input has an integer type`. */
  readonly reason: string;
  /** Whether the graph subtracts a mean, and does not only rescale. */
  readonly isCentred: boolean;
  /** The tensors that hold the numbers of the scaling. */
  readonly constants: readonly string[];
}

/** A tensor that holds (pixels − mean) / std. Both are averages over its channels. */
type Scaling = readonly [mean: number, std: number];
/** Returns the mean of a scalar or per-channel constant, such as [0.485, 0.456, 0.406], and NaN for other tensors. */
type ConstantMean = (name?: string) => number;

/** These ops move or convert their first input, and keep its range. */
const KEEPS_RANGE = /^(Cast|Clip|Expand|Gather|Identity|Pad|Reshape|Resize|Slice|Split|Squeeze|Transpose|Unsqueeze)$/;
/** Exporters leave this arithmetic on constants unfolded, such as `255 * mean` or Keras's `max(sqrt(variance), ε)`. */
const CONSTANT_OPS = new Map<string, (a: number, b: number) => number>([
  ['Add', (a, b) => a + b],
  ['Sub', (a, b) => a - b],
  ['Mul', (a, b) => a * b],
  ['Div', (a, b) => a / b],
  ['Max', Math.max],
  ['Neg', (a) => -a],
  ['Reciprocal', (a) => 1 / a],
  ['Sqrt', Math.sqrt],
]);
const MAX_CHANNELS = 3;
const MAX_CONSTANT_DEPTH = 6;
/** A graph that subtracts or divides by this much cannot be meant for values of about 1. */
const MIN_PIXEL_LEVELS = 20;

/** Returns the part of a graph that needs only its images, such as the image half of CLIP, or else the whole graph. */
export function imagePart(graph: OnnxGraph): OnnxGraph {
  const images = graph.inputs.filter(({ shape }) => shape.length === 4);
  if (graph.inputs.length === 1 || images.length !== 1) return graph;
  const excluded = new Set(graph.inputs.flatMap((input) => (images.includes(input) ? [] : input.name)));
  const nodes = graph.nodes.filter((node) => {
    const needsOther = readsOf(node).some((name) => name !== '' && excluded.has(name));
    if (needsOther) node.outputs.forEach((name) => excluded.add(name));
    return !needsOther;
  });
  const outputs = graph.outputs.filter((name) => !excluded.has(name));
  return outputs.length === 0 ? graph : { ...graph, nodes, inputs: images, outputs };
}

/**
 * Follows the first input through the arithmetic before the first layer, which amounts to (x − mean) / std. Returns null
 * if that does not tell the range, as in most graphs, which take normalized images.
 */
export function inputRange(graph: OnnxGraph): InputRange | null {
  const { scalings, constants } = scalingsOfFirstLayers(graph);
  const guesses = scalings.map(whiteOf);
  const layersAgree = new Set(guesses).size === 1;
  const white = layersAgree ? (guesses[0] ?? null) : null;
  const [mean, std] = averageOf(scalings);
  const shown = (value: number): number => Number(value.toPrecision(value > 100 ? 4 : 3));
  const range = {
    reason: `its graph begins with (x − ${shown(mean)}) / ${shown(std)}`,
    isCentred: mean > 0,
    constants,
  };
  const isInteger = graph.inputs[0]?.isInteger === true;
  // Integer pixels always reach 255, whatever the arithmetic suggests.
  if (isInteger && white !== 255) return { ...range, white: 255, reason: 'its input has an integer type' };
  return white === null ? null : { ...range, white };
}

/** Guesses the value of a white pixel for which a mean and a standard deviation are plausible, or returns null. */
function whiteOf([mean, std]: Scaling): InputRange['white'] | null {
  const isInside = (low: number, value: number, high: number): boolean => value >= low && value <= high;
  // A graph that only divides, and not by 255, expects its caller to subtract a mean, as Caffe's `scale: 0.017` does.
  const minStd = mean === 0 ? 254 : MIN_PIXEL_LEVELS;
  if (isInside(MIN_PIXEL_LEVELS, mean, 255) || (isInside(minStd, std, 256) && mean >= 0)) return 255;
  // These limits surround the usual statistics of pixels from 0 to 1, such as ImageNet's mean 0.45 and std 0.23.
  const normalizesUnitRange = isInside(0.25, mean, 0.75) && isInside(0, std, 0.6);
  const multipliesBy255 = mean === 0 && isInside(254, 1 / std, 256);
  return normalizesUnitRange || multipliesBy255 ? 1 : null;
}

/** Returns the scaling of the pixels wherever a layer reads them. The channels may be split and joined on their way. */
function scalingsOfFirstLayers(graph: OnnxGraph): { scalings: Scaling[]; constants: string[] } {
  const constants: string[] = [];
  const operands = constantReader(graph, constants); // Each read appends its tensor's name to `constants`.
  // A batch norm's statistics belong to that layer. They have their own reader, which keeps them out of `constants`.
  const statistics = constantReader(graph);
  // These tensors still hold scaled pixels. The graph's input starts with mean 0 and std 1.
  const pixels = new Map<string, Scaling>([[graph.inputs[0]?.name ?? '', [0, 1]]]);
  const scalings: Scaling[] = [];
  for (const node of graph.nodes) {
    const inputScalings = node.inputs.map((name) => pixels.get(name)).filter((scaling) => scaling !== undefined);
    if (inputScalings.length === 0 || node.opType === 'Shape') continue;
    if (node.opType === 'BatchNormalization') {
      scalings.push(scalingAfterBatchNorm(node, inputScalings[0] as Scaling, statistics));
      continue;
    }
    const arePixelsFirst = pixels.has(node.inputs[0] ?? '');
    const next = scalingAfter(node, inputScalings, arePixelsFirst, operands);
    if (next === null) scalings.push(...inputScalings);
    else node.outputs.forEach((name) => pixels.set(name, next));
  }
  return { scalings, constants };
}

/** Returns the scaling of a node's outputs, or null if the node is a layer, whose outputs are no longer pixels. */
function scalingAfter(
  { opType, inputs }: OnnxNode,
  inputScalings: readonly Scaling[],
  arePixelsFirst: boolean,
  constantMean: ConstantMean,
): Scaling | null {
  const [mean, std] = inputScalings[0] as Scaling;
  if (KEEPS_RANGE.test(opType) && arePixelsFirst) return [mean, std];
  if (opType === 'Concat' && inputScalings.length === inputs.length) return averageOf(inputScalings);

  const isArithmetic = /^(Add|Mul)$/.test(opType) || (/^(Sub|Div)$/.test(opType) && arePixelsFirst);
  if (!isArithmetic || inputScalings.length !== 1) return null;
  const operand = constantMean(inputs[arePixelsFirst ? 1 : 0]);
  if (!Number.isFinite(operand)) return null;
  // (x − mean) / std − c = (x − (mean + c · std)) / std.
  if (opType === 'Sub') return [mean + operand * std, std];
  if (opType === 'Add') return [mean - operand * std, std];
  if (opType === 'Div') return [mean, std * operand];
  return [mean, std / operand];
}

/** MXNet's networks begin with a batch norm, whose running statistics are those of the pixels. */
function scalingAfterBatchNorm({ inputs }: OnnxNode, [mean, std]: Scaling, constantMean: ConstantMean): Scaling {
  const runningMean = constantMean(inputs[3]);
  const runningVariance = constantMean(inputs[4]);
  if (!Number.isFinite(runningMean + runningVariance)) return [mean, std];
  return [mean + runningMean * std, std * Math.sqrt(runningVariance)];
}

/** Evaluates a graph's constants, and appends the names of the stored tensors that it reads to `namesRead`. */
function constantReader(graph: OnnxGraph, namesRead: string[] = []): ConstantMean {
  const producers = producersOf(graph.nodes);
  return function evaluate(name = '', depth: number = 0): number {
    const node = depth < MAX_CONSTANT_DEPTH ? producers.get(name) : undefined;
    if (node !== undefined && KEEPS_RANGE.test(node.opType)) return evaluate(node.inputs[0], depth + 1);
    const compute = CONSTANT_OPS.get(node?.opType ?? '');
    if (node !== undefined && compute !== undefined) {
      const [a = NaN, b = NaN] = node.inputs.slice(0, 2).map((input) => evaluate(input, depth + 1));
      return compute(a, b);
    }
    // The values are stored in an initializer, or in an attribute of a Constant node.
    const attributes: OnnxNode['attributes'] = node?.opType === 'Constant' ? node.attributes : {};
    const tensor = graph.initializers.get(name) ?? (attributes['value'] as OnnxTensor | undefined);
    const distinct = new Set<number>();
    for (const value of tensor?.values ?? [Number(attributes['value_float'])]) {
      distinct.add(value);
      if (distinct.size > MAX_CHANNELS) return NaN;
    }
    namesRead.push(name);
    return meanOf([...distinct]);
  };
}

function averageOf(scalings: readonly Scaling[]): Scaling {
  return [meanOf(scalings.map(([mean]) => mean)), meanOf(scalings.map(([, std]) => std))];
}

function meanOf(values: readonly number[]): number {
  return values.reduce((sum, each) => sum + each, 0) / values.length;
}
