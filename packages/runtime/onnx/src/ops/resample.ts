// ONNX's Resize and Pad work on one axis at a time, and map each output position to an input position. A `Value` may be
// stored with its axes in another `order` than ONNX's, such as channels last. `tensorOf(x, x.order)` is that tensor.
import { cubic } from '@circlet/common/values';
import { fp32, matrixProduct } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import type { OnnxNode } from '../graph.ts';
import { attribute, type Op, type OpTable } from '../op.ts';
import { numbersOf, storedAxis, tensorOf, type Value, valueOf } from '../value.ts';
import { mapRows } from './products.ts';
import { axesOf } from './shapes.ts';
import { padOrCrop } from './windows.ts';

/** A file is untrusted, so this limits the size of an axis that is resized or padded by gathering. */
const MAX_SIDE = 8192;

/** An axis that is resized. `scale` is the file's own factor, which need not be `outSize / size`. */
interface Resized {
  readonly size: number;
  readonly outSize: number;
  readonly scale: number;
}

/** These map an output position to an input position. At scale 2, `half_pixel` maps 0, 1, 2 to −0.25, 0.25, 0.75. */
const COORDINATES: Readonly<Record<string, (at: number, axis: Resized) => number>> = {
  half_pixel: (at, { scale }) => (at + 0.5) / scale - 0.5,
  half_pixel_symmetric: (at, { size, outSize, scale }) => (size - outSize / scale) / 2 + (at + 0.5) / scale - 0.5,
  pytorch_half_pixel: (at, { outSize, scale }) => (outSize > 1 ? (at + 0.5) / scale - 0.5 : 0),
  align_corners: (at, { size, outSize }) => (outSize > 1 ? (at * (size - 1)) / (outSize - 1) : 0),
  asymmetric: (at, { scale }) => at / scale,
  tf_half_pixel_for_nn: (at, { scale }) => (at + 0.5) / scale,
};

const ROUNDINGS: Readonly<Record<string, (position: number) => number>> = {
  round_prefer_floor: (position) => Math.ceil(position - 0.5),
  round_prefer_ceil: (position) => Math.floor(position + 0.5),
  floor: Math.floor,
  ceil: Math.ceil,
};

/** These map a position outside an axis to one inside it. */
const PAD_MODES: Readonly<Record<string, (at: number, size: number) => number>> = {
  edge: (at, size) => tf.util.clamp(0, at, size - 1),
  // This is a triangle wave of period 2 · (size − 1).
  reflect: (at, size) => size - 1 - Math.abs((Math.abs(at) % Math.max(2 * size - 2, 1)) - (size - 1)),
  wrap: (at, size) => ((at % size) + size) % size,
};

/** Resizes like `F.interpolate`. The file gives either the output's sizes or a scale for each axis. */
const resize: Op = {
  constantInputs: [1, 2, 3],
  refuses: (node) =>
    unknownChoice(node, 'mode', ['nearest', 'linear', 'cubic']) ??
    unknownChoice(node, 'coordinate_transformation_mode', Object.keys(COORDINATES)) ??
    unknownChoice(node, 'nearest_mode', Object.keys(ROUNDINGS)),
  run([x, ...others], node) {
    // The inputs are a region of interest, which is ignored, the scales and the sizes. Before op set 11, there is no
    // region and the coordinates are asymmetric.
    const isBeforeOpset11 = node.opset < 11;
    const [scales = [], sizes = []] = others.slice(isBeforeOpset11 ? 0 : 1).map((input) => input && numbersOf(input));
    const axes =
      node.attributes['axes'] === undefined
        ? [...x.shape.keys()]
        : axesOf(/* no axes input */ undefined, node, x.shape.length);
    const scalesFromSizes = scalesToReach(sizes, axes, x, node);
    const hasSizes = sizes.length > 0;
    const inputScales = hasSizes ? scalesFromSizes : scales;
    const coordinate =
      COORDINATES[attribute(node, 'coordinate_transformation_mode', isBeforeOpset11 ? 'asymmetric' : 'half_pixel')];
    const round = ROUNDINGS[attribute(node, 'nearest_mode', isBeforeOpset11 ? 'floor' : 'round_prefer_floor')];
    let y = x;
    for (const [index, axis] of axes.entries()) {
      const size = x.shape[axis] as number;
      // The scale comes from the input `sizes` or `scales`, or in the oldest Upsample from an attribute.
      const scale = inputScales[index] ?? attribute(node, 'scales', [])[index] ?? 1;
      // The batch is never resized, although `sizes` may hold the batch size that the file was exported with.
      const isBatchAxis = axis === 0 && x.shape.length > 2;
      if (scale === 1 || isBatchAxis) continue;
      const outSize = hasSizes ? Math.round(size * scale) : Math.floor(Math.fround(size * scale));
      const resized = { size, outSize, scale };
      const positions = checkedOutputPositions(outSize, size).map((at) => coordinate!(at, resized));
      if (attribute(node, 'mode', 'nearest') === 'nearest') {
        const nearest = positions.map((position) => tf.util.clamp(0, round!(position), size - 1));
        y = gather(y, axis, nearest);
      } else {
        y = interpolate(y, axis, positions, resized, node);
      }
    }
    return y;
  },
};

/** Returns the scale that takes each axis to its wanted size, or one scale for all if the aspect ratio is kept. */
function scalesToReach(sizes: readonly number[], axes: readonly number[], x: Value, node: OnnxNode): number[] {
  const ratios = sizes.map((size, index) => size / (x.shape[axes[index] as number] as number));
  const policy = attribute(node, 'keep_aspect_ratio_policy', 'stretch');
  if (policy === 'stretch') return ratios;
  const scale = policy === 'not_larger' ? Math.min(...ratios) : Math.max(...ratios);
  return axes.map(() => scale);
}

/** Samples an axis at fractional positions, by multiplying it with a matrix of interpolation weights. */
function interpolate(x: Value, axis: number, positions: number[], resized: Resized, node: OnnxNode): Value {
  const { size, outSize, scale } = resized;
  const values = Float32Array.from(positions.flatMap((position) => interpolationWeights(node, position, size, scale)));
  // Shapes: I = `size`, O = `outSize`, M = all other axes, which `mapRows` flattens into rows.
  const weights_OI = valueOf({ dtype: 'float32', shape: [outSize, size], values });
  const weights_IO = tensorOf(weights_OI, [1, 0]) as tf.Tensor2D;
  return mapRows(x, (x_MI) => fp32(() => matrixProduct(x_MI, weights_IO)), axis);
}

export const RESAMPLING_OPS: OpTable = {
  Resize: resize,
  Upsample: resize,
  Pad: {
    constantInputs: [1, 2, 3],
    refuses: (node) => unknownChoice(node, 'mode', ['constant', ...Object.keys(PAD_MODES)]),
    run([x, padsInput, constant, axesInput], node) {
      const pads = node.opset < 11 ? attribute(node, 'pads', []) : numbersOf(padsInput);
      const axes = axesInput === undefined ? [...x.shape.keys()] : axesOf(axesInput, node, x.shape.length);
      // `pads` lists the amounts before all axes, and then the amounts after them.
      const amountsOf = (axis: number): [number, number] =>
        axes.includes(axis) ? [pads[axes.indexOf(axis)] ?? 0, pads[axes.length + axes.indexOf(axis)] ?? 0] : [0, 0];
      const mapInside = PAD_MODES[attribute(node, 'mode', 'constant')];
      // Only the mode `constant` has no such function.
      if (mapInside === undefined) {
        const [value] = constant === undefined ? [attribute(node, 'value', 0)] : numbersOf(constant);
        return valueOf(padOrCrop(tensorOf(x, x.order), x.order.map(amountsOf), value), x.order);
      }
      return axes.reduce((y, axis) => {
        const [before, after] = amountsOf(axis);
        const size = x.shape[axis] as number;
        if (before === 0 && after === 0) return y;
        // A negative amount crops before the other end is padded.
        const [croppedBefore, croppedAfter] = [Math.max(-before, 0), Math.max(-after, 0)];
        const numKept = size - croppedBefore - croppedAfter;
        const source = (at: number): number => croppedBefore + mapInside(at - Math.max(before, 0), numKept);
        return gather(y, axis, checkedOutputPositions(before + size + after, size).map(source));
      }, x);
    },
  },
};

function unknownChoice(node: OnnxNode, name: string, choices: readonly string[]): string | undefined {
  const choice = attribute(node, name, choices[0] as string);
  return choices.includes(choice) ? undefined : `${name}=${choice}`;
}

function checkedOutputPositions(outSize: number, size: number): number[] {
  if (Math.max(outSize, size) > MAX_SIDE)
    throw new Error(`an axis of ${size} or ${outSize} values exceeds ${MAX_SIDE}`);
  return Array.from({ length: outSize }, (_, at) => at);
}

function gather(x: Value, axis: number, indices: number[]): Value {
  return valueOf(tf.gather(tensorOf(x, x.order), tf.tensor1d(indices, 'int32'), storedAxis(x, axis)), x.order);
}

/** Returns the weight of each of an axis's cells in the linear or cubic interpolation at one position. */
function interpolationWeights(node: OnnxNode, position: number, size: number, scale: number): number[] {
  const isCubic = attribute(node, 'mode', '') === 'cubic';
  const a = attribute(node, 'cubic_coeff_a', -0.75);
  const excludesOutside = attribute(node, 'exclude_outside', 0) === 1;
  // Antialiasing widens the filter when an axis shrinks.
  const width = attribute(node, 'antialias', 0) === 1 ? Math.min(Math.max(1 / scale, 1), size) : 1;
  const reach = (isCubic ? 2 : 1) * width;
  const weights = new Array<number>(size).fill(0);
  for (let at = Math.ceil(position - reach); at <= position + reach; at += 1) {
    const inside = tf.util.clamp(0, at, size - 1);
    if (inside !== at && excludesOutside) continue;
    const distance = Math.abs(at - position) / width;
    weights[inside] = (weights[inside] as number) + (isCubic ? cubic(distance, a) : 1 - distance);
  }
  const total = tf.util.sum(weights);
  return weights.map((weight) => weight / total);
}
