import { numElements } from '@circlet/common/values';
import { describeValue } from '@circlet/plugins';
import type { Tensor, Tensor1D, Tensor2D, Tensor4D } from '@tensorflow/tfjs-core';
import { BackboneOptionsError } from '../errors.ts';
import type { Initializer } from '../network.ts';
import { ops, tf } from '../runtime.ts';
import * as layers from './layers.ts';
import { childPath, type Module, type ModuleLike } from './module.ts';
import { globalPool as pool, type Pooling, poolingProblems } from './pooling.ts';

// These are the public layer builders. Names, defaults and initial weights follow torch.nn, but maps are [batch, height, width, channels].
// A module's `declare` registers its parameters under the name prefix `path`, and returns its forward function.

export type { Module, ModuleLike };

export interface Conv2dOptions {
  readonly inChannels: number;
  readonly outChannels: number;
  readonly kernelSize: number;
  /** Default: 1. */
  readonly stride?: number;
  /** The zeros on each side. Default: ⌈dilation · (kernelSize − 1) / 2⌉, which is "same" padding for an odd kernel. */
  readonly padding?: number;
  /** The spacing of the kernel's cells. Default: 1. */
  readonly dilation?: number;
  /** The number of channel groups, as in PyTorch. `inChannels` makes the convolution depthwise. Default: 1. */
  readonly groups?: number;
  /** Default: true. Set it to false before a batch norm. */
  readonly bias?: boolean;
}

/**
 * A two-dimensional convolution with a square kernel.
 * @example
 * nn.conv2d({ inChannels: 3, outChannels: 32, kernelSize: 3, stride: 2, bias: false })
 */
export function conv2d(options: Conv2dOptions): Module {
  const keys = ['inChannels', 'outChannels', 'kernelSize', 'stride', 'padding', 'dilation', 'groups', 'bias'];
  assertKeys('conv2d', options, keys);
  const { inChannels, outChannels, kernelSize, stride = 1, dilation = 1, groups = 1, bias = true } = options;
  const { padding = Math.ceil((dilation * (kernelSize - 1)) / 2) } = options;
  assertSizes('conv2d', { inChannels, outChannels, kernelSize, stride, dilation, groups });
  assertSizes('conv2d', { 'inChannels / groups': inChannels / groups, 'outChannels / groups': outChannels / groups });
  const fanIn = (inChannels / groups) * kernelSize ** 2;
  const initializer: Initializer = { kind: 'uniform', bound: 1 / Math.sqrt(fanIn) };
  return leaf(({ table }, path) => {
    const shape = [kernelSize, kernelSize, inChannels / groups, outChannels];
    const weight = table.parameter(`${path}.weight`, shape, 'weight', initializer);
    const offset = bias ? table.parameter(`${path}.bias`, [outChannels], 'bias', initializer) : null;
    return (x, context) => {
      assertInput(path, x, { ranks: [4], channels: inChannels });
      const filter = layers.parameterOf(context, weight) as Tensor4D;
      const y = ops.conv2d(x as Tensor4D, filter, { stride, padding, dilation, groups });
      return offset === null ? y : ops.biasAdd(y, layers.parameterOf(context, offset) as Tensor1D);
    };
  });
}

/**
 * A fully connected layer with a bias, on the last axis: [batch, …, inFeatures] to [batch, …, outFeatures].
 * @example
 * nn.linear(512, 128)
 */
export function linear(inFeatures: number, outFeatures: number): Module {
  assertSizes('linear', { inFeatures, outFeatures });
  return leaf(({ table }, path) => {
    const onRows = layers.linear(table, path, inFeatures, outFeatures);
    return withInputCheck(path, { ranks: [2, 3, 4], channels: inFeatures }, (x, context) =>
      x.rank === 2
        ? onRows(x as Tensor2D, context)
        : tf.reshape(onRows(tf.reshape(x, [-1, inFeatures]), context), x.shape.with(-1, outFeatures)),
    );
  });
}

/**
 * Batch normalisation of maps or of features, with running statistics. It follows the recipe's `model.batchNorm`.
 * @example
 * nn.sequential(nn.conv2d({ inChannels: 3, outChannels: 32, kernelSize: 3, bias: false }), nn.batchNorm(32))
 */
export function batchNorm(channels: number): Module {
  assertSizes('batchNorm', { channels });
  return leaf(({ table }, path) =>
    withInputCheck(path, { ranks: [2, 4], channels }, layers.batchNorm(table, path, channels)),
  );
}

/**
 * A PReLU for feature maps, with one learned slope for each channel.
 * @example
 * nn.prelu(32)
 */
export function prelu(channels: number): Module {
  assertSizes('prelu', { channels });
  return leaf(({ table }, path) => withInputCheck(path, { ranks: [4], channels }, layers.prelu(table, path, channels)));
}

/**
 * The ReLU activation, max(x, 0).
 * @example
 * nn.sequential(nn.linear(64, 64), nn.relu())
 */
export function relu(): Module {
  return { declare: () => (x) => ops.relu(x) };
}

/**
 * Zeroes values with probability `p` in training. The masks follow from the recipe's seed, so a resumed run repeats them.
 * @example
 * nn.dropout(0.2)
 */
export function dropout(p: number): Module {
  if (!(p >= 0 && p < 1)) throw new BackboneOptionsError('nn.dropout', [`p must be at least 0 and below 1, got ${p}`]);
  return { declare: (scope) => layers.dropout(p, scope.nextRandomIndex()) };
}

/**
 * Max pooling. The stride is the kernel size by default, and the padding is 0.
 * @example
 * nn.maxPool2d({ kernelSize: 3, stride: 2, padding: 1 })
 */
export function maxPool2d(options: {
  readonly kernelSize: number;
  readonly stride?: number;
  readonly padding?: number;
}): Module {
  assertKeys('maxPool2d', options, ['kernelSize', 'stride', 'padding']);
  const { kernelSize: size, stride = size, padding = 0 } = options;
  assertSizes('maxPool2d', { kernelSize: size, stride });
  return leaf((_, path) =>
    withInputCheck<Tensor4D>(path, { ranks: [4], channels: null }, (x) => ops.maxPool(x, { size, stride, padding })),
  );
}

/**
 * Pools each channel over the whole map, to [batch, channels]. `gem` is the generalised mean with power 3.
 * @example
 * nn.sequential(nn.globalPool('gem'), nn.linear(256, 128))
 */
export function globalPool(kind: Exclude<Pooling, 'gem-learned'> = 'average'): Module {
  const problems = poolingProblems(kind);
  if (problems.length > 0) throw new BackboneOptionsError('nn.globalPool', problems);
  return leaf(({ table }, path) => withInputCheck(path, { ranks: [4], channels: null }, pool(table, kind)));
}

/**
 * Flattens each sample, in the order height, width, channels.
 * @example
 * nn.sequential(nn.flatten(), nn.linear(7 * 7 * 64, 128))
 */
export function flatten(): Module {
  return { declare: () => (x) => tf.reshape(x, [x.shape[0] ?? 1, -1]) };
}

/**
 * Runs layers one after the other. Their parameters are named by position: `0.weight`, `1.bias`.
 * @param modules - Layers, or plain functions of a tensor.
 * @example
 * nn.sequential(nn.linear(64, 256), (x) => tf.tanh(x), nn.linear(256, 64))
 */
export function sequential(...modules: readonly ModuleLike[]): Module {
  return {
    declare: (scope, path) =>
      layers.sequence(...modules.flat().map((each, index) => scope.add(each, childPath(path, index)))),
  };
}

/**
 * Computes `body(x) + shortcut(x)`. The default shortcut is the identity.
 * @example
 * nn.residual(nn.sequential(nn.conv2d({ inChannels: 32, outChannels: 32, kernelSize: 3 }), nn.relu()))
 */
export function residual(body: ModuleLike, shortcut: ModuleLike = (x) => x): Module {
  return module({ body, shortcut }, (x, children) => {
    const [y, skipped] = [children.body(x), children.shortcut(x)];
    if (tf.util.arraysEqual(y.shape, skipped.shape)) return tf.add(y, skipped);
    throw new BackboneOptionsError('nn.residual', [
      `its body gives [${y.shape.join(', ')}] and its shortcut [${skipped.shape.join(', ')}]; pass a shortcut that gives the same shape`,
    ]);
  });
}

/** A trainable tensor of a {@link module}. */
export interface Parameter {
  readonly shape: readonly number[];
  readonly initializer: Initializer;
}

/**
 * A trainable tensor. For weight decay, one of rank 2 or more counts as a `weight`, and any other as a `bias`.
 * @param initial - A constant, or `{ std }` for seeded normal values, or all values in row-major order.
 * @example
 * nn.module({ offset: nn.parameter([64], { std: 0.02 }) }, (x, { offset }) => tf.add(x, offset))
 */
export function parameter(
  shape: readonly number[],
  initial: number | { readonly std: number } | ArrayLike<number> = 0,
): Parameter {
  assertSizes('parameter', Object.fromEntries(shape.map((size, axis) => [`shape[${axis}]`, size])));
  if (typeof initial === 'number') return { shape, initializer: { kind: 'constant', value: initial } };
  if ('std' in initial) return { shape, initializer: { kind: 'normal', standardDeviation: initial.std } };
  if (initial.length === numElements(shape))
    return { shape, initializer: { kind: 'values', values: Float32Array.from(initial) } };
  throw new BackboneOptionsError('nn.parameter', [
    `expected a number, { std } or ${numElements(shape)} values, got ${describeValue(initial)}`,
  ]);
}

type Children = Readonly<Record<string, ModuleLike | Parameter>>;

/** In a forward pass, a layer is a function and a parameter is its tensor. */
type Bound<C extends Children> = {
  readonly [Key in keyof C]: C[Key] extends Parameter ? Tensor : (x: Tensor) => Tensor;
};

/**
 * A layer with named children and a forward pass of your own, like a subclass of `nn.Module`. It can also be a
 * loss, whose forward pass gets the loss's inputs.
 * @example
 * nn.module({ fc: nn.linear(64, 64), gain: nn.parameter([64], 1) }, (x, { fc, gain }) => tf.add(x, tf.mul(fc(x), gain)))
 */
export function module<C extends Children, Input = Tensor>(
  children: C,
  forward: (x: Input, children: Bound<C>, mode: { readonly training: boolean }) => Tensor,
): Module<Input> {
  if (typeof forward !== 'function') {
    throw new BackboneOptionsError('nn.module', [
      `expected a forward function after the children, got ${describeValue(forward)}`,
    ]);
  }
  return {
    declare(scope, path) {
      // Each child becomes a forward function if it is a layer, and its registered name if it is a parameter.
      const declared = Object.entries(children).map(([key, child]): [string, string | layers.Layer<Tensor>] => {
        const name = childPath(path, key);
        if (!isParameter(child)) return [key, scope.add(child, name)];
        const role = child.shape.length > 1 ? 'weight' : 'bias';
        return [key, scope.table.parameter(name, child.shape, role, child.initializer)];
      });
      return (x, context) => {
        const bound = declared.map(([key, child]) => [
          key,
          typeof child === 'string' ? layers.parameterOf(context, child) : (input: Tensor) => child(input, context),
        ]);
        return forward(x, Object.fromEntries(bound) as Bound<C>, { training: context.training });
      };
    },
  };
}

function isParameter(child: ModuleLike | Parameter): child is Parameter {
  return (child as Partial<Parameter> | undefined)?.initializer !== undefined;
}

/** Wraps a layer without children. If it is the whole network, its path is empty and becomes `0`, as in `0.weight`. */
function leaf(declare: Module['declare']): Module {
  return { declare: (scope, path) => declare(scope, path === '' ? '0' : path) };
}

interface ExpectedInput {
  readonly ranks: readonly number[];
  /** The size of the last axis, or null for any size. */
  readonly channels: number | null;
}

function withInputCheck<X extends Tensor>(
  path: string,
  expected: ExpectedInput,
  layer: (x: X, context: Parameters<layers.Layer>[1]) => Tensor,
): layers.Layer<Tensor> {
  return (x, context) => {
    assertInput(path, x, expected);
    return layer(x as X, context);
  };
}

function assertInput(path: string, x: unknown, { ranks, channels }: ExpectedInput): void {
  const hasRank = x instanceof tf.Tensor && ranks.includes(x.rank);
  if (hasRank && (channels === null || (x as Tensor).shape.at(-1) === channels)) return;
  const innerAxes = ['', 'tokens, ', 'height, width, '];
  const shapes = ranks.map((rank) => `[batch, ${innerAxes[rank - 2] ?? ''}${channels ?? 'channels'}]`);
  throw new BackboneOptionsError(`layer ${path}`, [
    `expected an input ${shapes.join(' or ')}, got ${describeValue(x)}`,
  ]);
}

function assertSizes(layer: string, sizes: Readonly<Record<string, number>>): void {
  const problems = Object.entries(sizes)
    .filter(([, size]) => !Number.isInteger(size) || size < 1)
    .map(([key, size]) => `${key} must be a positive integer, got ${describeValue(size)}`);
  if (problems.length > 0) throw new BackboneOptionsError(`nn.${layer}`, problems);
}

function assertKeys(layer: string, options: unknown, keys: readonly string[]): void {
  if (typeof options === 'object' && options !== null && Object.keys(options).every((key) => keys.includes(key)))
    return;
  throw new BackboneOptionsError(`nn.${layer}`, [
    `expected one object with keys among ${keys.join(', ')}, got ${describeValue(options)}`,
  ]);
}
