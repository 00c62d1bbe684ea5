import { fp32, layerNorm, linear } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { fuseActivations } from './fuse-activations.ts';
import { consumersOf, nodesFor } from './graph.ts';
import { attribute, type Inputs, type Op } from './op.ts';
import { sliceAxis } from './ops/indexing.ts';
import { mapRows } from './ops/products.ts';
import { axesOf } from './ops/shapes.ts';
import { opOf, type Plan, type Step } from './plan.ts';
import { liesAlong, type Match, operandOrders, rewrite, type Rule } from './rewrite.ts';
import { numbersOf, tensorOf, type Value, valueOf } from './value.ts';

// Exporters break layers into small ops. This file puts them together again, so that an imported network runs the same
// kernels as a built-in one. No rewriting changes the result beyond rounding.
// A plan is an ONNX graph with known shapes and constants, and its nodes are called steps. At run time a step gets each
// tensor as a `Value`, which also has the `order` of its axes in memory. `tensorOf` unwraps one, and `valueOf` wraps.

/** Returns a faster plan that computes the same `output`. */
export function fuse(plan: Plan, input: string, output: string): Plan {
  const passes = [
    dropCopies,
    fuseActivations,
    rewrite(fuseLayerNorm, fuseLinear, dropNanGuard, fuseConvBatchNorm),
    // These two look for the linear layers and layer norms that the pass above creates.
    rewrite(scaleLinear),
    rewrite(keepResidualInFp32),
    keepOnlyClassToken,
  ];
  // After each pass, `nodesFor` drops the steps that the output no longer needs.
  return passes.reduce((last, pass) => ({ ...last, steps: nodesFor(pass(last, input), [output]) }), plan);
}

/** Bypasses steps that only copy a tensor. Adding zeros counts too, which attention without a mask may do. */
function dropCopies({ steps, types, constants }: Plan): Step[] {
  const originals = new Map<string, string>();
  const typeAndShape = (name = ''): string => `${types.get(name)?.dtype} ${types.get(name)?.shape.join()}`;
  return steps.map((step) => {
    const inputs = step.inputs.map((name) => originals.get(name) ?? name);
    // A Slice has its strides in input 4. With a negative one it keeps the shape, but reverses the values.
    const strides = constants.get(inputs[4] ?? '');
    const addsZeros = step.opType === 'Add' && isAllZeros(constants.get(inputs[1] ?? ''));
    const mayCopy = addsZeros || /^(Identity|Cast|Reshape|Expand|Slice)$/.test(step.opType);
    const isCopy =
      mayCopy &&
      typeAndShape(inputs[0]) === typeAndShape(step.outputs[0]) &&
      (strides === undefined || numbersOf(strides).every((stride) => stride > 0));
    if (isCopy) originals.set(step.outputs[0] ?? '', inputs[0] ?? '');
    return { ...step, inputs };
  });
}

function isAllZeros(constant: Value | undefined): boolean {
  const stored = constant?.stored;
  return stored !== undefined && !(stored instanceof tf.Tensor) && !stored.values.some((value) => value !== 0);
}

// Each rule fuses one pattern of ONNX nodes. It gets the pattern's last step, and walks backwards by tensor name:
// `match.producer('y', 'Mul')` is the Mul that computes y, and `soleProducer` also requires y to have one reader. It
// returns steps that replace those with the same output, or undefined. A step's `op` overrides its implementation.
// `operandOrders` tries both a + b and b + a. `liesAlong` checks that a weight is a vector along one axis of a tensor.

/** Replaces normalised · scale + offset with one layer norm, along any one axis. */
const fuseLayerNorm: Rule = (step, match) => {
  for (const [scaled, offset] of operandOrders(step, 'Add')) {
    for (const [normalised, scale] of operandOrders(match.soleProducer(scaled, 'Mul'), 'Mul')) {
      const norm = matchNormalised(match, normalised);
      if (norm === undefined) continue;
      const { x, axis, epsilon } = norm;
      if (!liesAlong(match, scale, x, axis) || !liesAlong(match, offset, x, axis)) continue;
      // `mapRows` views the input as a matrix [M, D], with the normalized axis as its D columns.
      const run: Op['run'] = ([input, gain, bias]) =>
        mapRows(input, (x_MD) => layerNorm(x_MD, vectorOf(gain), vectorOf(bias), epsilon), input.shape.length + axis);
      return [{ ...step, opType: 'LayerNormalization', inputs: [x, scale, offset], attributes: { axis }, op: { run } }];
    }
  }
  return undefined;
};

/** A tensor, and the axis over which it is averaged, counted from the end. */
interface Reduction {
  readonly x: string;
  readonly axis: number;
}

/** Matches (x − mean(x)) / √(variance(x) + ε). */
function matchNormalised(match: Match, name: string): (Reduction & { epsilon: number }) | undefined {
  const [numerator, denominator] = match.soleProducer(name, 'Div')?.inputs ?? [];
  const [radicand] = match.producer(denominator, 'Sqrt')?.inputs ?? [];
  const [varianceName, epsilonName] = match.producer(radicand, 'Add')?.inputs ?? [];
  const centered = matchCentered(match, numerator);
  const variance = matchVariance(match, varianceName);
  const epsilon = match.scalar(epsilonName);
  if (centered === undefined || variance === undefined || epsilon === undefined) return undefined;
  return variance.x === centered.x && variance.axis === centered.axis ? { ...centered, epsilon } : undefined;
}

/** Matches mean((x − mean(x))²). */
function matchVariance(match: Match, name?: string): Reduction | undefined {
  const mean = matchMean(match, name);
  const square = match.producer(mean?.x, 'Pow', 'Mul');
  if (mean === undefined || square === undefined) return undefined;
  const [base, other] = square.inputs;
  const isSquare = square.opType === 'Pow' ? match.scalar(other) === 2 : base === other;
  const centered = isSquare ? matchCentered(match, base) : undefined;
  return centered?.axis === mean.axis ? centered : undefined;
}

/** Matches x − mean(x). */
function matchCentered(match: Match, name?: string): Reduction | undefined {
  const [x, meanName] = match.producer(name, 'Sub')?.inputs ?? [];
  const mean = matchMean(match, meanName);
  return mean?.x === x ? mean : undefined;
}

/** Matches mean(x) over one axis, with `keepdims`. */
function matchMean(match: Match, name?: string): Reduction | undefined {
  const mean = match.producer(name, 'ReduceMean');
  if (mean === undefined || attribute(mean, 'keepdims', 1) === 0) return undefined;
  const [x = '', axesName] = mean.inputs;
  const rank = match.shapeOf(x).length;
  const [axis, ...others] = axesOf(match.constant(axesName), mean, rank);
  return axis === undefined || others.length > 0 ? undefined : { x, axis: axis - rank };
}

/** A linear layer along the last axis, whose result is multiplied by its fourth input if it has one. */
const LINEAR: Op = {
  run: ([x, weight, bias, scale]) =>
    mapRows(x, (x_MI) => linear(x_MI, tensorOf(weight) as tf.Tensor2D, vectorOf(bias), scale && vectorOf(scale))),
};

/** Replaces x @ weight + bias with one `Linear` step. */
const fuseLinear: Rule = (step, match) => {
  for (const [product, bias] of operandOrders(step, 'Add')) {
    const inputs = match.soleProducer(product, 'MatMul')?.inputs ?? [];
    if (match.shapeOf(inputs[1]).length !== 2 || !liesAlong(match, bias, product, -1)) continue;
    return [{ ...step, opType: 'Linear', inputs: [...inputs, bias], op: LINEAR }];
  }
  return undefined;
};

/** Rewrites (x @ W + b) · s as x @ (W · s) + b · s, which is cheaper. s is a LayerScale or attention's 1/√d. */
const scaleLinear: Rule = (step, match) => {
  for (const [x, scale] of operandOrders(step, 'Mul')) {
    if (match.shapeOf(x).length < match.shapeOf(scale).length) continue;
    const isScalar = match.scalar(scale) !== undefined;
    // A scalar factor commutes with these ops, so they may lie between the layer and the Mul.
    const layer = linearBefore(match, x, isScalar ? ['Reshape', 'Transpose', 'MatMul'] : []);
    // A layer with a fourth input has a scale already.
    if (layer?.inputs.length !== 3) continue;
    const scaledLayer = { ...layer, inputs: [...layer.inputs, scale] };
    // Linear → Reshape → Mul becomes Linear → Reshape → Identity.
    if (isScalar) return [scaledLayer, identity(step, x)];
    // Linear → Mul becomes one Linear.
    if (liesAlong(match, scale, x, -1)) return [{ ...scaledLayer, outputs: step.outputs }];
  }
  return undefined;
};

/** Walks back from a tensor to the linear layer that computes it, passing only through `skippedOps`. */
function linearBefore(match: Match, name: string, skippedOps: readonly string[]): Step | undefined {
  let step = match.soleProducer(name, 'Linear', ...skippedOps);
  while (step !== undefined && step.opType !== 'Linear')
    step = match.soleProducer(step.inputs[0], 'Linear', ...skippedOps);
  return step;
}

/** Removes where(isnan(weights), 0, weights) from attention without a mask. Only a fully masked query has NaNs. */
const dropNanGuard: Rule = (step, match) => {
  const [condition, , weights = ''] = step.inputs;
  const isGuard = step.opType === 'Where' && match.producer(condition, 'IsNaN')?.inputs[0] === weights;
  const [logits] = match.producer(weights, 'Softmax')?.inputs ?? [];
  const isUnmasked = match.producer(logits, 'MatMul') !== undefined;
  return isGuard && isUnmasked ? [identity(step, weights)] : undefined;
};

/** In evaluation a batch norm is a scale and a shift, which the convolution before it can apply to its own weights. */
const fuseConvBatchNorm: Rule = (norm, match) => {
  const conv = norm.opType === 'BatchNormalization' ? match.soleProducer(norm.inputs[0], 'Conv') : undefined;
  const isFusedAlready = conv?.op !== undefined;
  if (conv === undefined || isFusedAlready) return undefined;
  const run: Op['run'] = ([x, filter, bias, ...normTensors], call) => {
    // This runs the unfused Conv or BatchNormalization. `call` supplies the training mode, and `step` the attributes.
    const runOriginal = (step: Step, ...inputs: (Value | undefined)[]): Value =>
      opOf(step)?.run(inputs as unknown as Inputs, { ...call, ...step }) as Value;
    if (call.mode.training) return runOriginal(norm, runOriginal(conv, x, filter, bias), ...normTensors);
    type FourTensors = [tf.Tensor, tf.Tensor, tf.Tensor, tf.Tensor];
    const [scale_O, offset_O, mean_O, variance_O] = normTensors.map(vectorOf) as FourTensors;
    const factor_O = tf.mul(scale_O, tf.rsqrt(tf.add(variance_O, attribute(norm, 'epsilon', 1e-5))));
    // The O output channels, ONNX's axis 0, go last so that the factor broadcasts over them.
    const order = [...filter.order.filter((axis) => axis !== 0), 0];
    const shift_O = tf.add(offset_O, tf.mul(tf.sub(bias === undefined ? 0 : vectorOf(bias), mean_O), factor_O));
    return runOriginal(conv, x, valueOf(tf.mul(tensorOf(filter, order), factor_O), order), valueOf(shift_O));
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

function identity(step: Step, source: string): Step {
  return { name: step.name, opType: 'Identity', inputs: [source], outputs: step.outputs, attributes: {} };
}

function vectorOf(value: Value | undefined): tf.Tensor1D {
  return tf.reshape(tensorOf(value as Value), [-1]);
}

/** If a ViT ends with `x[:, 0]`, the token-wise layers after its last attention compute only that class token. */
function keepOnlyClassToken(plan: Plan): Step[] {
  const consumers = consumersOf(plan.steps);
  const firstTokenOnly = new Set<Step>();
  // Going backwards, a token-wise step needs only token 0 if all its readers need only token 0.
  for (const step of plan.steps.toReversed()) {
    const [output = ''] = step.outputs;
    const needsOnlyFirstToken = (reader: Step): boolean =>
      gathersFirstToken(reader, plan) || (firstTokenOnly.has(reader) && tokenInputs(reader).includes(output));
    if (isTokenWise(step, plan) && consumers.get(output)?.every(needsOnlyFirstToken)) firstTokenOnly.add(step);
  }
  return plan.steps.map((step) => (firstTokenOnly.has(step) ? onFirstToken(step) : step));
}

/** Matches `x[:, 0]`. */
function gathersFirstToken(step: Step, { constants }: Plan): boolean {
  const index = step.opType === 'Gather' ? constants.get(step.inputs[1] ?? '') : undefined;
  return index !== undefined && attribute(step, 'axis', 0) === 1 && numbersOf(index).join() === '0';
}

/** Returns the inputs that hold tokens. Those after them are weights. */
function tokenInputs(step: Step): readonly string[] {
  return step.inputs.slice(0, step.opType === 'Add' ? 2 : 1);
}

/** Tells whether a step treats each token of [batch, tokens, D] on its own. */
function isTokenWise(step: Step, { types }: Plan): boolean {
  if (!/^(Add|Gelu|Identity|Linear|LayerNormalization|Swish)$/.test(step.opType)) return false;
  const shapeOf = (name = ''): readonly number[] => types.get(name)?.shape ?? [];
  const isAlongD = [-1, 2].includes(attribute(step, 'axis', -1));
  const [, numTokens] = shapeOf(step.outputs[0]);
  return isAlongD && tokenInputs(step).every((name) => shapeOf(name).length === 3 && shapeOf(name)[1] === numTokens);
}

/** Makes a step run on `x[:, 0:1]` of each input that holds tokens. */
function onFirstToken(step: Step): Step {
  const sliced = (x: Value | undefined, index: number): Value | undefined =>
    x && index < tokenInputs(step).length ? sliceAxis(x, 1, 0, 1) : x;
  const run: Op['run'] = (inputs, node) => (opOf(step) as Op).run(inputs.map(sliced) as unknown as Inputs, node);
  return { ...step, op: { run } };
}
