import { numElements } from '@circlet/common/values';
import * as tf from '@tensorflow/tfjs-core';
import { attribute, type Inputs, type Op } from './op.ts';
import { reshape } from './ops/shapes.ts';
import { EVALUATION, opOf, type Plan, runStep, standIn, type Step, type TensorType } from './plan.ts';
import { onShapeBackend } from './shape-backend.ts';
import { integers, numbersOf, storedAxis, tensorOf, type Value, valueOf } from './value.ts';

// A graph that was exported without a dynamic axis has its batch size baked into reshapes and constants. This file
// follows the batch through such a graph and rewrites them, as `torch.vmap` would.

/** Says which axis holds the batch. An axis may merge several: [T · batch · heads, D] has axis 0 and `numBefore` T. */
interface BatchAxis {
  readonly axis: number;
  readonly numBefore: number;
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
 *
 * A reshape does not always show where the batch goes: [1, 1, D] may be [batch, token, D] or [token, batch, D]. So each
 * choice is tried until the steps after it fit.
 */
export function withBatchSize(plan: Plan, input: string, output: string, batch: number): Plan | null {
  const shapeOf = (name = ''): readonly number[] => plan.types.get(name)?.shape ?? [];
  const [fileBatch = 1] = shapeOf(input);
  if (batch === fileBatch) return plan;
  const rebatchedShape = (name: string, axis: number): number[] =>
    shapeOf(name).with(axis, ((shapeOf(name)[axis] as number) / fileBatch) * batch);
  const types = new Map(plan.types).set(input, { dtype: 'float32', shape: rebatchedShape(input, 0) });
  const batchAxes = new Map<string, BatchAxis>([[input, { axis: 0, numBefore: 1 }]]);

  /**
   * Lists the candidate rewritings of a step whose input `source` has the batch at `from`. A reshape has one for each
   * place `to` where its result may have the batch. Every other op has exactly one.
   */
  function rewritings(step: Step, source: string, from: BatchAxis): { step: Step; to?: BatchAxis }[] {
    const [result = ''] = step.outputs;
    if (RESHAPES.includes(step.opType) || isGatherThatOnlyReshapes(plan, step)) {
      const numBefore = numElements(shapeOf(source).slice(0, from.axis)) * from.numBefore;
      return placesOfBatch(shapeOf(result), numBefore, fileBatch).map((to) => {
        const op: Op = { run: ([x]) => reshape(x, rebatchedShape(result, to.axis)) };
        return { to, step: { ...step, opType: 'Reshape', inputs: [source], op } };
      });
    }
    const op = opOf(step) as Op;
    const batchFromEnd = from.axis - shapeOf(source).length;
    if (step.opType === 'Expand') {
      const shape = integers(rebatchedShape(result, shapeOf(result).length + batchFromEnd));
      return [{ step: { ...step, op: { run: ([x], node) => op.run([x, shape], node) } } }];
    }
    // An operand that no image affects, such as a class token, may have been expanded to the file's batch, and is then
    // repeated for the new one. A size of 1 broadcasts anyway, except in Concat. MatMul broadcasts only leading axes.
    const size = shapeOf(source)[from.axis];
    const canBroadcast =
      step.opType === 'MatMul' ? batchFromEnd < -2 : op.constantInputs === undefined && !BATCH_FIRST.test(step.opType);
    const isExpanded = (name = ''): boolean =>
      !batchAxes.has(name) && shapeOf(name).at(batchFromEnd) === size && (size !== 1 || step.opType === 'Concat');
    if (!canBroadcast || from.numBefore > 1 || !step.inputs.some(isExpanded)) return [{ step }];
    const repeat = (x: Value | undefined, index: number): Value | undefined =>
      x && isExpanded(step.inputs[index]) ? repeated(x, batchFromEnd, fileBatch, batch) : x;
    return [
      { step: { ...step, op: { run: (inputs, node) => op.run(inputs.map(repeat) as unknown as Inputs, node) } } },
    ];
  }

  /** Runs a step on shapes, and records its outputs if each has the batch on exactly one axis. */
  function recordIfFits(step: Step, source: string, from: BatchAxis, to?: BatchAxis): boolean {
    const rank = shapeOf(source).length;
    if (BATCH_FIRST.test(step.opType) && from.axis !== 0) return false;
    if (ALONG_AXIS.test(step.opType) && (attribute(step, 'axis', -1) + rank) % rank === from.axis) return false;
    let results: readonly TensorType[];
    try {
      const lookUp = (name: string): Value | undefined => standIn({ constants: plan.constants, types }, name);
      results = onShapeBackend(false, () => runStep(step, plan.opset, EVALUATION, 0, lookUp));
    } catch {
      return false;
    }
    for (const [index, { shape, dtype }] of results.entries()) {
      const name = step.outputs[index] ?? '';
      // The batch is on the axis whose size differs from the original plan's.
      const axis = shape.findIndex((size, at) => size !== shapeOf(name)[at]);
      types.set(name, { shape, dtype });
      batchAxes.set(name, to ?? { axis, numBefore: from.numBefore });
      const keepsAxis = to !== undefined || shapeOf(name)[axis] === shapeOf(source)[from.axis];
      if (axis === -1 || !keepsAxis || shape.join() !== rebatchedShape(name, axis).join()) return false;
      if (name === output && axis !== 0) return false;
    }
    return true;
  }

  // This is a backtracking search. `steps` holds the accepted rewritings, and `numTried` counts the attempts at each
  // step. When a step has no candidate left, the step before it is undone and tries its next one.
  const steps: Step[] = [];
  const numTried: number[] = [];
  for (let numVisitsLeft = MAX_PASSES * plan.steps.length; steps.length < plan.steps.length; numVisitsLeft -= 1) {
    const index = steps.length;
    const step = plan.steps[index] as Step;
    const source = step.inputs.find((name) => batchAxes.has(name)) ?? '';
    const from = batchAxes.get(source);
    const tried = numTried[index] ?? 0;
    const next = (from === undefined ? [{ step }] : rewritings(step, source, from))[tried];
    if (numVisitsLeft === 0 || (next === undefined && index === 0)) return null;
    numTried[index] = next === undefined ? 0 : tried + 1;
    if (next === undefined) steps.pop();
    else if (from === undefined || recordIfFits(next.step, source, from, next.to)) steps.push(next.step);
  }
  return { ...plan, steps, types };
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

/** Returns where a shape may have the batch if `numBefore` values precede it in row-major order, the likeliest first. */
function placesOfBatch(shape: readonly number[], numBefore: number, fileBatch: number): BatchAxis[] {
  const places = shape
    .map((_, axis) => ({ axis, numBefore: numBefore / numElements(shape.slice(0, axis)) }))
    .filter(
      (place) =>
        Number.isInteger(place.numBefore) && (shape[place.axis] as number) % (place.numBefore * fileBatch) === 0,
    );
  // An axis that holds only the batch is likeliest. The last axis is least likely, because it usually holds features.
  const cost = (place: BatchAxis): number => {
    if (shape[place.axis] === fileBatch) return 0;
    if (place.axis === shape.length - 1) return 3;
    return place.numBefore === 1 ? 1 : 2;
  };
  return places.sort((a, b) => cost(a) - cost(b));
}

/** Repeats the first image's part of an axis for every image. */
function repeated(x: Value, axis: number, fileBatch: number, batch: number): Value {
  const stored = tensorOf(x, x.order);
  const index = storedAxis(x, axis);
  const [first] = fileBatch === 1 ? [stored] : tf.split(stored, fileBatch, index);
  return valueOf(
    tf.tile(
      first as tf.Tensor,
      stored.shape.map((_, at) => (at === index ? batch : 1)),
    ),
    x.order,
  );
}
