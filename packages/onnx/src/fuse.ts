import { numElements } from '@circlet/common/values';
import { fp32, layerNorm, linear } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { fuseActivations } from './fuse-activations.ts';
import { consumersOf, dependentsOf, nodesFor } from './graph.ts';
import { attribute, type Inputs, type Op } from './op.ts';
import { sliceAxis } from './ops/indexing.ts';
import { mapRows } from './ops/products.ts';
import { axesOf } from './ops/shapes.ts';
import { opOf, type Plan, type Step } from './plan.ts';
import { numbersOf, tensorOf, type Value, valueOf } from './value.ts';

// Exporters break layers into small ops. This file puts them together again, so that an imported network runs the same
// kernels as a built-in one. No rewriting changes the result beyond rounding.

/** Returns a faster plan (a graph's nodes, or steps, with all shapes and constants) that computes the same `output`. */
export function fuse(plan: Plan, input: string, output: string): Plan {
  const passes = [
    dropCopies,
    fuseActivations,
    rewrite(fuseLayerNorm, fuseLinear, dropNanGuard, fuseConvBatchNorm),
    rewrite(scaleLinear),
    rewrite(keepResidualInFp32),
    keepOnlyClassToken,
  ];
  // After each pass, `nodesFor` drops the steps that the output no longer needs.
  return passes.reduce((last, pass) => ({ ...last, steps: nodesFor(pass(last, input), [output]) }), plan);
}

/** The view of a plan that a rule matches against. */
interface Match {
  shapeOf(name?: string): readonly number[];
  /** Returns the value of a constant with one element. */
  scalar(name?: string): number | undefined;
  constant(name?: string): Value | undefined;
  isActivation(name?: string): boolean;
  readers(name?: string): readonly Step[];
  /** Returns the step that computes a tensor, if it has one of these types. */
  producer(name: string | undefined, ...opTypes: string[]): Step | undefined;
  /** Does the same for a tensor that only one step reads, and that may therefore vanish. */
  soleProducer(name: string | undefined, ...opTypes: string[]): Step | undefined;
}

/** If a pattern ends at `step`, a rule returns new steps. Each replaces the step that has the same first output. */
type Rule = (step: Step, match: Match) => readonly Step[] | undefined;

function rewrite(...rules: readonly Rule[]): (plan: Plan, input: string) => Step[] {
  return ({ steps, types, constants }, input) => {
    const stepByOutput = new Map(steps.map((step) => [step.outputs[0], step]));
    const consumers = consumersOf(steps);
    const activations = dependentsOf(steps, [input]);
    const match: Match = {
      shapeOf: (name = '') => types.get(name)?.shape ?? [],
      constant: (name = '') => constants.get(name),
      scalar(name = '') {
        const value = constants.get(name);
        return value !== undefined && numElements(value.shape) === 1 ? numbersOf(value)[0] : undefined;
      },
      isActivation: (name = '') => activations.has(name),
      readers: (name = '') => consumers.get(name) ?? [],
      producer(name, ...opTypes) {
        const step = stepByOutput.get(name);
        return opTypes.includes(step?.opType ?? '') ? step : undefined;
      },
      soleProducer: (name, ...opTypes) =>
        match.readers(name).length === 1 ? match.producer(name, ...opTypes) : undefined,
    };
    for (const step of steps) {
      for (const rule of rules)
        rule(step, match)?.forEach((replacement) => stepByOutput.set(replacement.outputs[0], replacement));
    }
    return [...stepByOutput.values()];
  };
}

/** Returns both orders of the operands of an `Add` or a `Mul`, or none for another op. */
function operandOrders(step: Step | undefined, opType: string): [string, string][] {
  const [a = '', b = ''] = step?.inputs ?? [];
  return step?.opType === opType ? [[a, b], [b, a]] : []; // prettier-ignore
}

function identity(step: Step, source: string): Step {
  return { name: step.name, opType: 'Identity', inputs: [source], outputs: step.outputs, attributes: {} };
}

/** Whether a weight has one value for each position along an axis of `x`. The axis is counted from the end. */
function liesAlong(match: Match, weight: string, x: string | undefined, axis: number): boolean {
  const [shape, size] = [match.shapeOf(weight), match.shapeOf(x).at(axis)];
  return (
    !match.isActivation(weight) &&
    shape.length <= match.shapeOf(x).length &&
    shape.at(axis) === size &&
    numElements(shape) === size
  );
}

function vectorOf(value: Value | undefined): tf.Tensor1D {
  return tf.reshape(tensorOf(value as Value), [-1]);
}

/** Bypasses steps that only copy a tensor. Adding zeros counts too, which attention without a mask may do. */
function dropCopies({ steps, types, constants }: Plan): Step[] {
  const originals = new Map<string, string>();
  const describe = (name = ''): string => `${types.get(name)?.dtype} ${types.get(name)?.shape.join()}`;
  return steps.map((step) => {
    const inputs = step.inputs.map((name) => originals.get(name) ?? name);
    // A Slice has its strides in input 4. With a negative one it keeps the shape, but reverses the values.
    const strides = constants.get(inputs[4] ?? '');
    const term = step.opType === 'Add' ? constants.get(inputs[1] ?? '')?.stored : undefined;
    const addsZeros = term !== undefined && !(term instanceof tf.Tensor) && !term.values.some((value) => value !== 0);
    const isCopy =
      (addsZeros || /^(Identity|Cast|Reshape|Expand|Slice)$/.test(step.opType)) &&
      describe(inputs[0]) === describe(step.outputs[0]) &&
      (strides === undefined || numbersOf(strides).every((stride) => stride > 0));
    if (isCopy) originals.set(step.outputs[0] ?? '', inputs[0] ?? '');
    return { ...step, inputs };
  });
}

/** Matches (x − mean) / √(mean((x − mean)²) + ε) · scale + offset, along any one axis. */
const fuseLayerNorm: Rule = (step, match) => {
  /** Returns the input of a mean over one axis, and that axis counted from the end. */
  const meanOf = (name?: string): { x: string; axis: number } | undefined => {
    const mean = match.producer(name, 'ReduceMean');
    if (mean === undefined || attribute(mean, 'keepdims', 1) === 0) return undefined;
    const [x = '', axesName] = mean.inputs;
    const rank = match.shapeOf(x).length;
    const [axis, ...others] = axesOf(match.constant(axesName), mean, rank);
    return axis === undefined || others.length > 0 ? undefined : { x, axis: axis - rank };
  };
  /** Returns x and the axis, if a tensor is x − mean(x). */
  const centeringOf = (name?: string): ReturnType<typeof meanOf> => {
    const [x, meanName] = match.producer(name, 'Sub')?.inputs ?? [];
    const mean = meanOf(meanName);
    return mean?.x === x ? mean : undefined;
  };
  // The formula is matched from its last op backwards. A part that does not match leaves its variables undefined.
  for (const [scaled, offset] of operandOrders(step, 'Add')) {
    for (const [normalised, scale] of operandOrders(match.soleProducer(scaled, 'Mul'), 'Mul')) {
      const [numerator, std] = match.soleProducer(normalised, 'Div')?.inputs ?? [];
      const [variance, epsilonName] = match.producer(match.producer(std, 'Sqrt')?.inputs[0], 'Add')?.inputs ?? [];
      const centering = centeringOf(numerator);
      const meanSquare = meanOf(variance);
      const epsilon = match.scalar(epsilonName);
      const square = match.producer(meanSquare?.x, 'Pow', 'Mul');
      const [base, other] = square?.inputs ?? [];
      const isSquare = square?.opType === 'Pow' ? match.scalar(other) === 2 : base === other;
      if (centering === undefined || epsilon === undefined || !isSquare || meanSquare?.axis !== centering.axis)
        continue;
      const { x, axis } = centering;
      if (centeringOf(base)?.x !== x || centeringOf(base)?.axis !== axis) continue;
      if (!liesAlong(match, scale, x, axis) || !liesAlong(match, offset, x, axis)) continue;
      // `mapRows` views the input as a matrix [M, D], with the normalized axis as its D columns.
      const run: Op['run'] = ([input, gain, bias]) =>
        mapRows(input, (x_MD) => layerNorm(x_MD, vectorOf(gain), vectorOf(bias), epsilon), input.shape.length + axis);
      return [{ ...step, opType: 'LayerNormalization', inputs: [x, scale, offset], attributes: { axis }, op: { run } }];
    }
  }
  return undefined;
};

/** A linear layer along the last axis, whose result is multiplied by its fourth input if it has one. */
const LINEAR: Op = {
  run: ([x, weight, bias, scale]) =>
    mapRows(x, (x_MI) => linear(x_MI, tensorOf(weight) as tf.Tensor2D, vectorOf(bias), scale && vectorOf(scale))),
};

const fuseLinear: Rule = (step, match) => {
  for (const [product, bias] of operandOrders(step, 'Add')) {
    const inputs = match.soleProducer(product, 'MatMul')?.inputs ?? [];
    if (match.shapeOf(inputs[1]).length !== 2 || !liesAlong(match, bias, product, -1)) continue;
    return [{ ...step, opType: 'Linear', inputs: [...inputs, bias], op: LINEAR }];
  }
  return undefined;
};

/** Moves LayerScale, and the scale of attention, to the weights of a linear layer, which are smaller than its result. */
const scaleLinear: Rule = (step, match) => {
  for (const [x, scale] of operandOrders(step, 'Mul')) {
    if (match.shapeOf(x).length < match.shapeOf(scale).length) continue;
    // A scalar factor commutes with these ops, so the search for the linear layer continues through them.
    const isScalar = match.scalar(scale) !== undefined;
    const transparentOps = isScalar ? ['Reshape', 'Transpose', 'MatMul'] : [];
    let source = match.soleProducer(x, 'Linear', ...transparentOps);
    while (source !== undefined && source.opType !== 'Linear')
      source = match.soleProducer(source.inputs[0], 'Linear', ...transparentOps);
    // A layer with a fourth input has a scale already.
    if (source?.inputs.length !== 3) continue;
    const inputs = [...source.inputs, scale];
    // The linear layer takes the scale. The Mul then becomes an identity, or for a vector the layer takes its place.
    if (isScalar) return [{ ...source, inputs }, identity(step, x)];
    if (liesAlong(match, scale, x, -1)) return [{ ...source, inputs, outputs: step.outputs }];
  }
  return undefined;
};

/** Attention zeroes the NaNs of a query whose keys are all masked. Without a mask there are none. */
const dropNanGuard: Rule = (step, match) => {
  const [condition, , weights = ''] = step.inputs;
  const isGuard = step.opType === 'Where' && match.producer(condition, 'IsNaN')?.inputs[0] === weights;
  return isGuard && match.producer(match.producer(weights, 'Softmax')?.inputs[0], 'MatMul')
    ? [identity(step, weights)]
    : undefined;
};

/** In evaluation a batch norm is a scale and a shift, which the convolution before it can apply to its own weights. */
const fuseConvBatchNorm: Rule = (norm, match) => {
  const conv = norm.opType === 'BatchNormalization' ? match.soleProducer(norm.inputs[0], 'Conv') : undefined;
  if (conv === undefined || conv.op !== undefined) return undefined;
  const run: Op['run'] = ([x, filter, bias, ...normTensors], call) => {
    const convolve = (...inputs: Inputs): Value => opOf(conv)?.run(inputs, { ...call, ...conv }) as Value;
    if (call.mode.training) {
      return opOf(norm)?.run([convolve(x, filter, bias), ...normTensors] as unknown as Inputs, {
        ...call,
        ...norm,
      }) as Value;
    }
    const [scale_O, offset_O, mean_O, variance_O] = normTensors.map(vectorOf) as [
      tf.Tensor,
      tf.Tensor,
      tf.Tensor,
      tf.Tensor,
    ];
    const factor_O = tf.mul(scale_O, tf.rsqrt(tf.add(variance_O, attribute(norm, 'epsilon', 1e-5))));
    // The O output channels, ONNX's axis 0, go last so that the factor broadcasts over them.
    const order = [...filter.order.filter((axis) => axis !== 0), 0];
    const shift_O = tf.add(offset_O, tf.mul(tf.sub(bias === undefined ? 0 : vectorOf(bias), mean_O), factor_O));
    return convolve(x, valueOf(tf.mul(tensorOf(filter, order), factor_O), order), valueOf(shift_O));
  };
  const [x = '', filter = '', bias = ''] = conv.inputs;
  return [{ ...conv, inputs: [x, filter, bias, ...norm.inputs.slice(1)], outputs: norm.outputs, op: { run } }];
};

/** A transformer's residual stream stays float32, as it does under PyTorch's autocast. */
const keepResidualInFp32: Rule = (step, match) => {
  const isNormalised = match.readers(step.outputs[0]).some(({ opType }) => opType === 'LayerNormalization');
  if (step.opType !== 'Add' || !isNormalised) return undefined;
  return [{ ...step, op: { run: (inputs, node) => fp32(() => (opOf(step) as Op).run(inputs, node)) } }];
};

/** If only the class token is read in the end, the last layers that treat each token alone skip all others. */
function keepOnlyClassToken({ steps, types, constants }: Plan): Step[] {
  const shapeOf = (name = ''): readonly number[] => types.get(name)?.shape ?? [];
  const consumers = consumersOf(steps);
  const firstTokenOnly = new Set<Step>();
  const tokenInputs = (step: Step): readonly string[] => step.inputs.slice(0, step.opType === 'Add' ? 2 : 1);
  const gathersFirstToken = (step: Step): boolean => {
    const index = step.opType === 'Gather' ? constants.get(step.inputs[1] ?? '') : undefined;
    return index !== undefined && attribute(step, 'axis', 0) === 1 && numbersOf(index).join() === '0';
  };
  // Going backwards, a token-wise step on [batch, tokens, D] needs only token 0 if all its readers need only token 0.
  for (const step of steps.toReversed()) {
    const [output = ''] = step.outputs;
    const isTokenWise =
      /^(Add|Gelu|Identity|Linear|LayerNormalization|Swish)$/.test(step.opType) &&
      [-1, 2].includes(attribute(step, 'axis', -1)) &&
      tokenInputs(step).every((name) => shapeOf(name).length === 3 && shapeOf(name)[1] === shapeOf(output)[1]);
    const needsOnlyFirstToken = (reader: Step): boolean =>
      gathersFirstToken(reader) || (firstTokenOnly.has(reader) && tokenInputs(reader).includes(output));
    if (isTokenWise && consumers.get(output)?.every(needsOnlyFirstToken)) firstTokenOnly.add(step);
  }
  return steps.map((step) => {
    if (!firstTokenOnly.has(step)) return step;
    const narrowed = (x: Value | undefined, index: number): Value | undefined =>
      x && index < tokenInputs(step).length ? sliceAxis(x, 1, 0, 1) : x;
    return {
      ...step,
      op: { run: (inputs, node) => (opOf(step) as Op).run(inputs.map(narrowed) as unknown as Inputs, node) },
    };
  });
}
