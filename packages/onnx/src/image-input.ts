// Finds what a graph expects of its images: which input takes them, and whether the graph scales them itself.
import { consumersOf, type OnnxGraph, type OnnxNode, type OnnxTensor, producersOf, readsOf } from './graph.ts';

/** The range of pixels that a graph takes, where its first nodes or its input's type show it. */
export interface InputRange {
  /** The value of a white pixel. Black is 0. */
  readonly white: 1 | 255;
  /** Says how the graph shows it, as in `its input has an integer type`. */
  readonly reason: string;
  /** The tensors that hold the numbers of the scaling. */
  readonly constants: readonly string[];
}

/** These ops move or convert pixels, and keep their range. */
const KEEPS_RANGE = /^(Cast|Gather|Identity|Pad|Reshape|Resize|Slice|Squeeze|Transpose|Unsqueeze)$/;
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
export function inputRange({ nodes, initializers, inputs: [input] }: OnnxGraph): InputRange | null {
  const [consumers, producers] = [consumersOf(nodes), producersOf(nodes)];
  const constants: string[] = [];
  /** Returns the mean of a constant with one value for all channels or one for each, and NaN for any other tensor. */
  const numberOf = (name = '', seen = constants, depth = 0): number => {
    const node = producers.get(name);
    if (node !== undefined && KEEPS_RANGE.test(node.opType) && depth < 4)
      return numberOf(node.inputs[0], seen, depth + 1);
    const { value, value_float: single } =
      node?.opType === 'Constant' ? node.attributes : ({} as OnnxNode['attributes']);
    const values = [
      ...((initializers.get(name) ?? (value as OnnxTensor | undefined))?.values?.slice(0, 4) ?? [Number(single)]),
    ];
    if (![1, 3].includes(values.length)) return NaN;
    seen.push(name);
    return values.reduce((sum, each) => sum + each) / values.length;
  };

  let [tensor, mean, std] = [input?.name ?? '', 0, 1];
  for (let left = nodes.length; left > 0; left--) {
    const [node, ...others] = (consumers.get(tensor) ?? []).filter(({ opType }) => opType !== 'Shape');
    if (node === undefined || others.length > 0) break;
    const { opType, inputs } = node;
    if (opType === 'BatchNormalization') {
      // MXNet's networks begin with one, whose running statistics are those of the pixels.
      const [shift, variance] = [numberOf(inputs[3], []), numberOf(inputs[4], [])];
      if (Number.isFinite(shift + variance)) [mean, std] = [mean + shift * std, std * Math.sqrt(variance)];
      break;
    }
    if (!KEEPS_RANGE.test(opType)) {
      const isArithmetic = /^(Add|Mul)$/.test(opType) || (/^(Sub|Div)$/.test(opType) && inputs[0] === tensor);
      const operand = isArithmetic ? numberOf(inputs.find((name) => name !== tensor)) : NaN;
      if (!Number.isFinite(operand)) break;
      if (opType === 'Add' || opType === 'Sub') mean += (opType === 'Sub' ? operand : -operand) * std;
      else std *= opType === 'Div' ? operand : 1 / operand;
    }
    tensor = node.outputs[0] ?? '';
  }

  const [shownMean, shownStd] = [mean, std].map((value) => Number(value.toPrecision(3 + Number(value > 100))));
  const reason = `its graph begins with (x − ${shownMean}) / ${shownStd}`;
  const isInside = (low: number, value: number, high: number): boolean => value >= low && value <= high;
  if (isInside(MIN_PIXEL_LEVELS, mean, 255) || (isInside(MIN_PIXEL_LEVELS, std, 256) && mean >= 0)) {
    return { white: 255, reason, constants };
  }
  if (input?.isInteger === true) return { white: 255, reason: 'its input has an integer type', constants };
  const isUnit = (isInside(0.25, mean, 0.75) && isInside(0, std, 0.6)) || (mean === 0 && isInside(254, 1 / std, 256));
  return isUnit ? { white: 1, reason, constants } : null;
}
