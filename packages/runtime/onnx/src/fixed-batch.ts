import { numElements } from '@circlet/common/values';
import * as tf from '@tensorflow/tfjs-core';
import { attribute, type Inputs, type Op } from './op.ts';
import { reshape } from './ops/shapes.ts';
import { EVALUATION, opOf, type Plan, runStep, standIn, type Step, type TensorType } from './plan.ts';
import { onShapeBackend } from './shape-backend.ts';
import { integers, numbersOf, storedAxis, tensorOf, type Value, valueOf } from './value.ts';

// A graph that was exported without a dynamic axis has its batch size baked into reshapes and constants. This file
// follows the batch through such a graph and rewrites them, as `torch.vmap` would.
//
// For example, a file for 1 image reshapes to [1, 1, 384]. For 8 images that must become [8, 1, 384] or [1, 8, 384],
// and only the later ops show which. So a backtracking search tries each choice, and checks it by shape inference.

/** Says where a tensor has the batch. */
interface BatchAxis {
  readonly axis: number;
  /** The size that is merged into this axis in front of the batch: T for [T · batch · heads, D], and usually 1. */
  readonly outerSize: number;
}

/** A step's first input that depends on the images. */
interface BatchedInput extends BatchAxis {
  readonly name: string;
}

/** One way to rewrite a step. */
interface Candidate {
  readonly step: Step;
  /** A reshape chooses where its result has the batch. For other ops, shape inference finds that. */
  readonly chosenAxis?: BatchAxis;
}

interface Search {
  /** The original plan, whose shapes are those at `fileBatch`. */
  readonly plan: Plan;
  readonly output: string;
  readonly fileBatch: number;
  readonly batch: number;
  /** The search fills in each tensor's shape at the new `batch`, and its batch axis if it depends on the images. */
  readonly types: Map<string, TensorType>;
  readonly batchAxes: Map<string, BatchAxis>;
}

const RESHAPES = ['Reshape', 'Flatten', 'Squeeze', 'Unsqueeze'];
/** These ops would mix the images if the batch were any axis but their first. */
const BATCH_FIRST = /^Conv|Pool$|^(Batch|Instance|Group)Normalization$|^(Resize|Upsample|LRN)$/;
/** These ops mix the values along their attribute `axis`, and keep its size. */
const ALONG_AXIS = /Softmax$|^(Layer|RMS|Lp)Normalization$/;
/** The search gives up after it has visited this many times the graph's steps. */
const MAX_PASSES = 8;

/**
 * Rewrites a plan (a graph's nodes, or steps, with all shapes) for another batch size than the file's. It returns null
 * if every rewriting would mix the values of different images.
 */
export function withBatchSize(plan: Plan, input: string, output: string, batch: number): Plan | null {
  const [fileBatch = 1] = shapeOf(plan, input);
  if (batch === fileBatch) return plan;
  const search: Search = { plan, output, fileBatch, batch, types: new Map(plan.types), batchAxes: new Map() };
  search.types.set(input, { dtype: 'float32', shape: rebatchedShape(search, input, 0) });
  search.batchAxes.set(input, { axis: 0, outerSize: 1 });

  const accepted: Step[] = [];
  const numTriedByStep: number[] = [];
  for (let numVisits = 0; accepted.length < plan.steps.length; numVisits += 1) {
    if (numVisits === MAX_PASSES * plan.steps.length) return null;
    const index = accepted.length;
    const step = plan.steps[index] as Step;
    const source = batchedInputOf(search, step);
    const numTried = numTriedByStep[index] ?? 0;
    const candidate = candidatesFor(search, step, source)[numTried];
    if (candidate !== undefined) {
      numTriedByStep[index] = numTried + 1;
      if (source === null || recordIfFits(search, candidate, source)) accepted.push(candidate.step);
    } else {
      // All candidates have failed, so the search backtracks to the previous step.
      if (index === 0) return null;
      numTriedByStep[index] = 0;
      accepted.pop();
    }
  }
  return { ...plan, steps: accepted, types: search.types };
}

function batchedInputOf({ batchAxes }: Search, step: Step): BatchedInput | null {
  const name = step.inputs.find((input) => batchAxes.has(input)) ?? '';
  const batchAxis = batchAxes.get(name);
  return batchAxis === undefined ? null : { name, ...batchAxis };
}

/** Only a reshape can have several candidates, one for each axis of its result that may hold the batch. */
function candidatesFor(search: Search, step: Step, source: BatchedInput | null): Candidate[] {
  if (source === null) return [{ step }];
  const { plan, fileBatch } = search;
  const [result = ''] = step.outputs;
  if (RESHAPES.includes(step.opType) || isGatherThatOnlyReshapes(plan, step)) {
    const sizeBeforeBatch = numElements(shapeOf(plan, source.name).slice(0, source.axis)) * source.outerSize;
    return placesOfBatch(shapeOf(plan, result), sizeBeforeBatch, fileBatch).map((chosenAxis) => {
      const op: Op = { run: ([x]) => reshape(x, rebatchedShape(search, result, chosenAxis.axis)) };
      return { chosenAxis, step: { ...step, opType: 'Reshape', inputs: [source.name], op } };
    });
  }
  if (step.opType === 'Expand') {
    const expand = opOf(step) as Op;
    const numNewAxes = shapeOf(plan, result).length - shapeOf(plan, source.name).length;
    const shape = integers(rebatchedShape(search, result, numNewAxes + source.axis));
    const op: Op = { run: ([x], node) => expand.run([x, shape], node) };
    return [{ step: { ...step, op } }];
  }
  return [{ step: withRepeatedOperands(search, step, source) }];
}

/** Repeats the operands that no image affects but that have the file's batch size, such as a ViT's class token. */
function withRepeatedOperands({ plan, batchAxes, fileBatch, batch }: Search, step: Step, source: BatchedInput): Step {
  const op = opOf(step) as Op;
  // Broadcasting aligns shapes at their ends, so the axis is counted from there: −1 is the last.
  const axisFromEnd = source.axis - shapeOf(plan, source.name).length;
  const size = shapeOf(plan, source.name)[source.axis];

  // In these cases another operand has no batch axis, even if its size happens to match.
  const takesSettings = op.constantInputs !== undefined; // An example is the bounds of a Slice.
  const isMatrixAxis = axisFromEnd >= -2;
  if (step.opType === 'MatMul' ? isMatrixAxis : takesSettings || BATCH_FIRST.test(step.opType)) return step;

  const broadcastsAnyway = size === 1 && step.opType !== 'Concat';
  const isInterleaved = source.outerSize > 1; // `repeated` needs each image's part to be contiguous.
  const needsRepeat = (name = ''): boolean => !batchAxes.has(name) && shapeOf(plan, name).at(axisFromEnd) === size;
  if (broadcastsAnyway || isInterleaved || !step.inputs.some(needsRepeat)) return step;

  const repeat = (x: Value | undefined, index: number): Value | undefined =>
    x && needsRepeat(step.inputs[index]) ? repeated(x, axisFromEnd, fileBatch, batch) : x;
  return { ...step, op: { run: (inputs, node) => op.run(inputs.map(repeat) as unknown as Inputs, node) } };
}

/** Records a candidate's outputs in `search`. It fits if each differs from the file's shape only in its batch axis. */
function recordIfFits(search: Search, { step, chosenAxis }: Candidate, source: BatchedInput): boolean {
  const sourceShape = shapeOf(search.plan, source.name);
  const rank = sourceShape.length;
  if (BATCH_FIRST.test(step.opType) && source.axis !== 0) return false;
  if (ALONG_AXIS.test(step.opType) && (attribute(step, 'axis', -1) + rank) % rank === source.axis) return false;
  const results = inferOutputs(search, step);
  if (results === null) return false;
  for (const [index, { shape, dtype }] of results.entries()) {
    const name = step.outputs[index] ?? '';
    const fileShape = shapeOf(search.plan, name);
    const changedAxis = shape.findIndex((size, axis) => size !== fileShape[axis]);
    search.types.set(name, { shape, dtype });
    search.batchAxes.set(name, chosenAxis ?? { axis: changedAxis, outerSize: source.outerSize });
    if (changedAxis === -1) return false;
    // Only a reshape may resize the axis that holds the batch.
    if (chosenAxis === undefined && fileShape[changedAxis] !== sourceShape[source.axis]) return false;
    if (shape.join() !== rebatchedShape(search, name, changedAxis).join()) return false;
    if (name === search.output && changedAxis !== 0) return false;
  }
  return true;
}

/** Runs a step on shapes alone, as on PyTorch's `meta` device. Returns null if the op rejects them. */
function inferOutputs({ plan, types }: Search, step: Step): readonly TensorType[] | null {
  const lookUp = (name: string): Value | undefined => standIn({ constants: plan.constants, types }, name);
  try {
    return onShapeBackend(/* computes */ false, () => runStep(step, plan.opset, EVALUATION, /* index */ 0, lookUp));
  } catch {
    return null;
  }
}

function shapeOf(plan: Plan, name: string): readonly number[] {
  return plan.types.get(name)?.shape ?? [];
}

function rebatchedShape({ plan, fileBatch, batch }: Search, name: string, axis: number): number[] {
  const shape = shapeOf(plan, name);
  return shape.with(axis, ((shape[axis] as number) / fileBatch) * batch);
}

/** PyTorch exports `as_strided`, which follows some poolings, as a Gather of all values in their order. */
function isGatherThatOnlyReshapes(
  { constants, types }: Plan,
  { opType, inputs: [x = '', indicesName = ''] }: Step,
): boolean {
  const indices = opType === 'Gather' ? constants.get(indicesName) : undefined;
  if (indices === undefined || types.get(x)?.shape.join() !== String(numElements(indices.shape))) return false;
  return numbersOf(indices).every((index, position) => index === position);
}

/** Lists where a reshape may put the batch, likeliest first. It preserves the product of the sizes before the batch. */
function placesOfBatch(shape: readonly number[], sizeBeforeBatch: number, fileBatch: number): BatchAxis[] {
  const places = shape.flatMap((size, axis) => {
    const outerSize = sizeBeforeBatch / numElements(shape.slice(0, axis));
    const canHoldBatch = Number.isInteger(outerSize) && size % (outerSize * fileBatch) === 0;
    return canHoldBatch ? [{ axis, outerSize }] : [];
  });
  // An axis that holds only the batch is likeliest. The last axis is least likely, because it usually holds features.
  const cost = (place: BatchAxis): number => {
    if (shape[place.axis] === fileBatch) return 0;
    if (place.axis === shape.length - 1) return 3;
    return place.outerSize === 1 ? 1 : 2;
  };
  return places.sort((a, b) => cost(a) - cost(b));
}

/** Repeats the first image's part of an axis for every image. */
function repeated(x: Value, axis: number, fileBatch: number, batch: number): Value {
  const stored = tensorOf(x, x.order);
  const index = storedAxis(x, axis);
  const [first] = fileBatch === 1 ? [stored] : tf.split(stored, fileBatch, index);
  const repeats = stored.shape.map((_, at) => (at === index ? batch : 1));
  return valueOf(tf.tile(first as tf.Tensor, repeats), x.order);
}
