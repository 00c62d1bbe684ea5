// Finds what a graph expects of its images: which input takes them, and whether the graph scales them itself.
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
  const [white, ...others] = new Set(scalings.map(whiteOf));
  const isInteger = graph.inputs[0]?.isInteger === true;
  const [mean, std] = averageOf(scalings);
  const shown = (value: number): number => Number(value.toPrecision(value > 100 ? 4 : 3));
  const range = {
    reason: `its graph begins with (x − ${shown(mean)}) / ${shown(std)}`,
    isCentred: mean > 0,
    constants,
  };
  const layersAgree = white != null && others.length === 0;
  if (layersAgree && (white === 255 || !isInteger)) return { ...range, white };
  return isInteger ? { ...range, white: 255, reason: 'its input has an integer type' } : null;
}

/** Guesses the value of a white pixel for which a mean and a standard deviation are plausible, or returns null. */
function whiteOf([mean, std]: Scaling): InputRange['white'] | null {
  const isInside = (low: number, value: number, high: number): boolean => value >= low && value <= high;
  // A graph that only divides, and not by 255, expects its caller to subtract a mean, as Caffe's `scale: 0.017` does.
  const minStd = mean === 0 ? 254 : MIN_PIXEL_LEVELS;
  if (isInside(MIN_PIXEL_LEVELS, mean, 255) || (isInside(minStd, std, 256) && mean >= 0)) return 255;
  const normalizesUnitRange = isInside(0.25, mean, 0.75) && isInside(0, std, 0.6);
  const multipliesBy255 = mean === 0 && isInside(254, 1 / std, 256);
  return normalizesUnitRange || multipliesBy255 ? 1 : null;
}

/** Returns the scaling of the pixels wherever a layer reads them. The channels may be split and joined on their way. */
function scalingsOfFirstLayers(graph: OnnxGraph): { scalings: Scaling[]; constants: string[] } {
  const producers = producersOf(graph.nodes);
  const constants: string[] = [];
  /**
   * Returns the mean of a constant with one value for all channels or one for each, and NaN for any other tensor.
   * It appends the names of the tensors that it reads to `usedConstants`.
   */
  const constantMean = (name = '', usedConstants = constants, depth = 0): number => {
    const node = depth < MAX_CONSTANT_DEPTH ? producers.get(name) : undefined;
    const compute = CONSTANT_OPS.get(node?.opType ?? '');
    if (node !== undefined && compute !== undefined) {
      const [a = NaN, b = NaN] = node.inputs.slice(0, 2).map((input) => constantMean(input, usedConstants, depth + 1));
      return compute(a, b);
    }
    if (node !== undefined && KEEPS_RANGE.test(node.opType))
      return constantMean(node.inputs[0], usedConstants, depth + 1);
    const { value, value_float: single } =
      node?.opType === 'Constant' ? node.attributes : ({} as OnnxNode['attributes']);
    const values = (graph.initializers.get(name) ?? (value as OnnxTensor | undefined))?.values ?? [Number(single)];
    const distinct = new Set<number>();
    for (const each of values) {
      distinct.add(each);
      if (distinct.size > MAX_CHANNELS) return NaN;
    }
    usedConstants.push(name);
    return meanOf([...distinct]);
  };

  // These tensors still hold scaled pixels. The graph's input starts with mean 0 and std 1.
  const pixels = new Map<string, Scaling>([[graph.inputs[0]?.name ?? '', [0, 1]]]);
  /** Returns the scaling of a node's outputs, or null if they are no longer pixels. */
  const scalingAfter = ({ opType, inputs }: OnnxNode, inputScalings: readonly Scaling[]): Scaling | null => {
    const arePixelsFirst = pixels.has(inputs[0] ?? '');
    if (KEEPS_RANGE.test(opType) && arePixelsFirst) return inputScalings[0] as Scaling;
    if (opType === 'Concat' && inputScalings.length === inputs.length) return averageOf(inputScalings);
    const isArithmetic = /^(Add|Mul)$/.test(opType) || (/^(Sub|Div)$/.test(opType) && arePixelsFirst);
    const operand = isArithmetic && inputScalings.length === 1 ? constantMean(inputs[arePixelsFirst ? 1 : 0]) : NaN;
    if (!Number.isFinite(operand)) return null;
    const [mean, std] = inputScalings[0] as Scaling;
    // (x − mean) / std − c = (x − (mean + c · std)) / std.
    if (opType === 'Add' || opType === 'Sub') return [mean + (opType === 'Sub' ? operand : -operand) * std, std];
    return [mean, opType === 'Div' ? std * operand : std / operand];
  };

  const scalings: Scaling[] = [];
  for (const node of graph.nodes) {
    const inputScalings = node.inputs.map((name) => pixels.get(name)).filter((scaling) => scaling !== undefined);
    if (inputScalings.length === 0 || node.opType === 'Shape') continue;
    const next = scalingAfter(node, inputScalings);
    if (next !== null) node.outputs.forEach((name) => pixels.set(name, next));
    else if (node.opType !== 'BatchNormalization') scalings.push(...inputScalings);
    else {
      // MXNet's networks begin with a batch norm. Its running statistics (inputs 3 and 4) are those of the pixels.
      const [mean, std] = inputScalings[0] as Scaling;
      // They belong to the layer, so a throwaway list keeps them out of `constants`.
      const [shift, variance] = [constantMean(node.inputs[3], []), constantMean(node.inputs[4], [])];
      scalings.push(Number.isFinite(shift + variance) ? [mean + shift * std, std * Math.sqrt(variance)] : [mean, std]);
    }
  }
  return { scalings, constants };
}

function averageOf(scalings: readonly Scaling[]): Scaling {
  return [meanOf(scalings.map(([mean]) => mean)), meanOf(scalings.map(([, std]) => std))];
}

function meanOf(values: readonly number[]): number {
  return values.reduce((sum, each) => sum + each, 0) / values.length;
}
