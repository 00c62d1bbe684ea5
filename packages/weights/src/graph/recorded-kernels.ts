import * as tf from '@tensorflow/tfjs-core';
import {
  type Constant,
  type Elementwise,
  type GraphOp,
  type GraphValue,
  type Padding,
  type Sides,
  UNARY_OPS,
} from './graph.ts';
import { inputOf, kernelTable, node, type Recorder, type Recording } from './kernel-recording.ts';
import {
  allSides,
  axesOf,
  isPerChannel,
  missingSide,
  samePadding,
  sidesOf,
  sizeOf,
  windowedShape,
  withoutOnes,
} from './kernel-shapes.ts';
import { transformerKernels } from './transformer-kernels.ts';

/** The padding before and after one axis. */
type AxisPadding = readonly [number, number];
type Padding4D = readonly [AxisPadding, AxisPadding, AxisPadding, AxisPadding];

/**
 * Returns the tfjs kernels that trace a network for export. Instead of computing, each adds an op to the graph. Padding
 * is fused into the convolution after it, and a per-channel addition into the layer before it as a bias. Reshapes that
 * only add or remove axes of size 1 add no op.
 *
 * A kernel reads its inputs with `value` (any input), `map` (a BHWC feature map) and `constant` (a weight), and returns
 * its result with `computed(op, shape)`. A user's network may call it in a form that the graph cannot express, so
 * `only(condition, form)` throws unless the condition holds, and `form` describes the unsupported use.
 */
export function recordedKernels(recorder: Recorder): ReadonlyMap<string, tf.KernelFunc> {
  const table = kernelTable(recorder);
  const { kernels, pads, kernel, computed, number } = table;
  transformerKernels(table);

  kernel('PadV2', ({ map, attrs, only }) => {
    const x = map('x');
    const [batch, [top, bottom], [left, right], channels] = attrs?.['paddings'] as unknown as Padding4D;
    const isSpatialZeros = [...batch, ...channels, attrs?.['constantValue']].every((value) => value === 0);
    only(isSpatialZeros, 'other than zeros around height and width');
    const [b = 0, h = 0, w = 0, c = 0] = x.shape;
    const padded = recorder.tensorOf(x, [b, h + top + bottom, w + left + right, c]);
    pads.set(padded.dataId, [top, bottom, left, right]);
    return padded;
  });
  const convolution = (call: Recording, filter: Constant, stride: number, pad: unknown, groups = 1): tf.TensorInfo => {
    call.only(pad === 'same' || pad === 'valid' || typeof pad === 'number', 'with a list of paddings');
    const given = inputOf(call, 'x');
    const before = pads.get(given.dataId);
    const x = before === undefined ? call.map('x') : recorder.valueFor(given);
    const [height = 0, width = 0, , numOut = 0] = filter.shape;
    const declared =
      pad === 'same'
        ? samePadding(given.shape, [height, width], [stride, stride])
        : allSides(pad === 'valid' ? 0 : (pad as number));
    const padding = declared.map((pixels, side) => pixels + (before?.[side] ?? 0)) as unknown as Padding;
    const shape = windowedShape(x.shape, [height, width], [stride, stride], padding).with(3, numOut);
    const grouping = groups === 1 ? {} : { groups };
    return computed({ kind: 'convolution', x, filter, bias: null, stride, padding, ...grouping }, shape);
  };
  const strideOf = ({ attrs, only }: Recording): number => {
    const [stride, other] = sidesOf(attrs?.['strides']);
    only(stride === other, 'with two different strides');
    const isDilated = sidesOf(attrs?.['dilations'] ?? 1).some((rate) => rate !== 1);
    only(!isDilated, 'with dilation');
    only(attrs?.['dataFormat'] === 'NHWC' && roundsDown(attrs), 'in NCHW, or with rounding up');
    return stride;
  };
  kernel('CircletConv2d', (call) =>
    convolution(call, call.constant('filter'), call.attrs?.['stride'] as number, call.attrs?.['padding']),
  );
  kernel('CircletGroupedConv2d', (call) => {
    const filter = call.constant('filter');
    const groups = (inputOf(call, 'x').shape[3] ?? 1) / (filter.shape[2] ?? 1);
    return convolution(call, filter, call.attrs?.['stride'] as number, call.attrs?.['padding'], groups);
  });
  kernel('Conv2D', (call) => convolution(call, call.constant('filter'), strideOf(call), call.attrs?.['pad']));
  kernel('DepthwiseConv2dNative', (call) => {
    const filter = call.constant('filter');
    const [height = 0, width = 0, numIn = 0, multiplier = 0] = filter.shape;
    const shape = [height, width, 1, numIn * multiplier];
    return convolution(call, { ...filter, shape }, strideOf(call), call.attrs?.['pad'], numIn);
  });
  kernel('CircletBatchNormInference', ({ value, constant, inputs, attrs }) => {
    const x = value('x');
    const affine = { scale: constant('scale'), offset: constant('offset') };
    const statistics = { mean: constant('mean'), variance: constant('variance') };
    const op: GraphOp = { kind: 'batchNorm', x, ...affine, ...statistics, epsilon: attrs?.['epsilon'] as number };
    return computed(op, x.shape, inputOf({ inputs }, 'x').shape);
  });
  const pointwise = (name: string, opOf: (x: GraphValue, call: Recording) => GraphOp): void =>
    kernel(name, (call) => {
      const x = call.value('x');
      call.only(x.kind !== 'constant' || sizeOf(x) === 1, 'of a weight');
      return computed(opOf(x, call), x.shape, inputOf(call, 'x').shape);
    });
  for (const name of ['CircletPrelu', 'Prelu']) {
    pointwise(name, (x, { constant, only }) => {
      const slope = constant('alpha');
      only(isPerChannel(slope), 'with a slope for each position');
      return { kind: 'prelu', x, slope: { ...slope, shape: [sizeOf(slope)] } };
    });
  }
  for (const name of ['CircletRelu', 'Relu']) pointwise(name, (x) => ({ kind: 'relu', x }));
  for (const name of UNARY_OPS) pointwise(name, (x) => ({ kind: 'unary', name, x }));
  pointwise('Sigmoid', (x) => ({ kind: 'sigmoid', x }));
  pointwise('Relu6', (x) => ({ kind: 'minimum', a: node({ kind: 'relu', x }, x.shape), b: number(6) }));
  pointwise('LeakyRelu', (x, { attrs }) => ({
    kind: 'prelu',
    x,
    slope: { ...number(attrs?.['alpha'] as number), shape: [1] },
  }));
  pointwise('Square', (x) => ({ kind: 'multiply', a: x, b: x }));
  pointwise('Rsqrt', (x) => ({ kind: 'power', a: x, b: number(-0.5) }));
  pointwise('ClipByValue', (x, { attrs }) => ({
    kind: 'minimum',
    a: node({ kind: 'maximum', a: x, b: number(attrs?.['clipValueMin'] as number) }, x.shape),
    b: number(attrs?.['clipValueMax'] as number),
  }));
  kernel('CircletBiasAdd', ({ value, constant, inputs }) => {
    const [x, bias, { shape }] = [value('x'), constant('bias'), inputOf({ inputs }, 'x')];
    return x.kind === 'computed' && x.op.kind === 'convolution' && x.op.bias === null
      ? computed({ ...x.op, bias }, x.shape, shape)
      : computed({ kind: 'add', a: x, b: bias }, x.shape, shape);
  });
  const windowOf = ({ map, attrs, only }: Recording): { x: GraphValue; size: Sides; stride: Sides; sides: Padding } => {
    const x = map('x');
    const [size, stride, pad] = [sidesOf(attrs?.['filterSize']), sidesOf(attrs?.['strides']), attrs?.['pad']];
    only(!Array.isArray(pad) && roundsDown(attrs), 'with a list of paddings, or with rounding up');
    const sides = pad === 'same' ? samePadding(x.shape, size, stride) : allSides(pad === 'valid' ? 0 : (pad as number));
    return { x, size, stride, sides };
  };
  kernel('MaxPool', (call) => {
    const { x, size, stride, sides } = windowOf(call);
    const [padding] = sides;
    const uneven = sides.every((pixels) => pixels === padding) ? {} : { sides };
    const shape = windowedShape(x.shape, size, stride, sides);
    return computed({ kind: 'maxPool', x, size, stride, padding, ...uneven }, shape);
  });
  kernel('AvgPool', (call) => {
    const { x, size, stride, sides } = windowOf(call);
    const isUnpadded = sides.every((pixels) => pixels === 0);
    call.only(isUnpadded, 'with padding');
    return computed({ kind: 'averagePool', x, size, stride }, windowedShape(x.shape, size, stride, sides));
  });
  for (const name of ['Identity', 'Cast']) {
    kernel(name, ({ value, inputs, attrs, only }) => {
      only((attrs?.['dtype'] ?? 'float32') === 'float32', 'to a type other than float32');
      return recorder.tensorOf(value('x'), inputOf({ inputs }, 'x').shape);
    });
  }
  kernel('Slice', ({ map, inputs, attrs, only }) => {
    const x = map('x');
    const [begin, size] = tf.slice_util.parseSliceParams(
      inputOf({ inputs }, 'x'),
      attrs?.['begin'] as number[],
      attrs?.['size'] as number[],
    ) as [number[], number[]];
    const slicesRows = size.every((side, axis) => axis === 1 || side === x.shape[axis]);
    only(slicesRows, 'along another axis than the height');
    return computed({ kind: 'rows', x, first: begin[1] ?? 0, count: size[1] ?? 0 }, size);
  });
  kernel('Concat', ({ value, map, inputs, attrs, only }) => {
    const tensors = inputs as tf.TensorInfo[];
    const rank = tensors[0]?.shape.length ?? 0;
    only(axesOf(attrs?.['axis'], rank) === String(rank - 1), 'along another axis than the last');
    const xs = tensors.map((_, index) => (rank === 4 ? map : value)(String(index)));
    const areActivations = xs.every((x) => x.kind !== 'constant' && x.shape.length === rank);
    only(areActivations, 'of something other than maps or features');
    const width = xs.reduce((sum, { shape }) => sum + (shape.at(-1) ?? 0), 0);
    return computed({ kind: 'concat', xs }, [...(xs[0]?.shape.slice(0, -1) ?? []), width]);
  });
  const globalPool = (name: string, opOf: (x: GraphValue) => GraphOp): void =>
    kernel(name, ({ map, attrs, only }) => {
      const x = map('x');
      const axes = axesOf(attrs?.['axis'] ?? attrs?.['reductionIndices'], 4);
      only(axes === '1,2', 'over other axes than height and width');
      const [b = 1, , , c = 1] = x.shape;
      return computed(opOf(x), [b, c], attrs?.['keepDims'] === true ? [b, 1, 1, c] : [b, c]);
    });
  globalPool('Mean', (x) => ({ kind: 'mean', x }));
  globalPool('Max', (x) => {
    const [b = 1, h = 1, w = 1, c = 1] = x.shape;
    return { kind: 'flatten', x: node({ kind: 'maxPool', x, size: [h, w], stride: [h, w], padding: 0 }, [b, 1, 1, c]) };
  });
  kernel('Sum', ({ value, inputs, attrs, only }) => {
    const [x, { shape }] = [value('x'), inputOf({ inputs }, 'x')];
    const isFeatureVector = x.kind === 'computed' && x.shape.length === 2 && shape.join() === x.shape.join();
    only(isFeatureVector && axesOf(attrs?.['axis'], 2) === '1', 'over another axis than the features');
    return computed({ kind: 'sum', x }, [1, 1], attrs?.['keepDims'] === true ? [1, 1] : [1]);
  });
  const reshaped = ({ value, only }: Recording, input: string, shape: readonly number[]): tf.TensorInfo => {
    const x = value(input);
    if (x.kind !== 'constant' && x.shape.length === 4 && shape.length === 2 && shape[0] === 1)
      return computed({ kind: 'flatten', x }, shape);
    only(withoutOnes(x.shape) === withoutOnes(shape), `from [${x.shape.join(', ')}] to [${shape.join(', ')}]`);
    return recorder.tensorOf(x, shape);
  };
  kernel('Reshape', (call) => {
    const wanted = call.attrs?.['shape'] as unknown as number[];
    const shape = wanted.map((side) => (side === -1 ? missingSide(inputOf(call, 'x').shape, wanted) : side));
    return reshaped(call, 'x', shape);
  });
  kernel('ExpandDims', (call) => {
    const [{ shape }, dim] = [inputOf(call, 'input'), call.attrs?.['dim'] as number];
    return reshaped(call, 'input', shape.toSpliced(dim < 0 ? shape.length + 1 + dim : dim, 0, 1));
  });
  kernel('BatchMatMul', ({ value, constant, inputs, attrs, only }) => {
    const [given, weight] = [value('a'), constant('b')];
    const [numIn = 0, numOut = 0] = weight.shape;
    only(attrs?.['transposeA'] !== true && attrs?.['transposeB'] !== true, 'with a transposed operand');
    const isFeatureVector =
      given.kind !== 'constant' && weight.shape.length === 2 && tf.util.sizeFromShape([...given.shape]) === numIn;
    only(isFeatureVector, 'other than features [batch, F] times a weight [F, D]');
    // Reshaping a 1×1 feature map recorded no op, so the flattening is added here.
    const x = given.shape.length === 2 ? given : node({ kind: 'flatten', x: given }, [1, numIn]);
    const seenAs = inputOf({ inputs }, 'a').shape.with(-1, numOut);
    return computed({ kind: 'linear', x, weight, bias: null }, [1, numOut], seenAs);
  });
  const elementwise = (name: string, kind: Elementwise): void =>
    kernel(name, ({ value, map, inputs, only }) => {
      const shapeOf = (input: string): number[] => inputOf({ inputs }, input).shape;
      const shape = tf.backend_util.assertAndGetBroadcastShape(shapeOf('a'), shapeOf('b'));
      const operand = (input: string): GraphValue => {
        const [x, declared] = [value(input), shapeOf(input)];
        if (x.shape.length <= 1 && tf.util.sizeFromShape([...x.shape]) === 1) return x;
        if (x.kind === 'constant') {
          const isChannelVector = isPerChannel({ ...x, shape: declared }) && shape[0] === 1;
          only(isChannelVector, 'with a constant that is not one number for each channel');
          return { ...x, shape: [sizeOf(x)] };
        }
        if (shape.length === 4) return map(input);
        const isFeatureVector = shape.length === 2 && declared.join() === x.shape.join();
        only(isFeatureVector, `on [${declared.join(', ')}], which is neither a map nor features`);
        return x;
      };
      const [a, b] = [operand('a'), operand('b')];
      const dependsOnImage = a.shape.length > 1 || b.shape.length > 1;
      only(dependsOnImage || tf.util.sizeFromShape(shape) === 1, 'of weights alone');
      const takesBias =
        a.kind === 'computed' && (a.op.kind === 'linear' || a.op.kind === 'convolution') && a.op.bias === null;
      if (kind === 'add' && takesBias && b.kind === 'constant' && sizeOf(b) === a.shape.at(-1)) {
        return computed({ ...a.op, bias: b } as GraphOp, a.shape, shape);
      }
      return computed({ kind, a, b }, dependsOnImage ? shape : [1], shape);
    });
  elementwise('Add', 'add');
  elementwise('Sub', 'subtract');
  elementwise('Multiply', 'multiply');
  elementwise('RealDiv', 'divide');
  elementwise('Maximum', 'maximum');
  elementwise('Minimum', 'minimum');
  elementwise('Pow', 'power');
  return kernels;
}

/** Whether a convolution or pooling has PyTorch's `ceil_mode=False`. */
function roundsDown(attrs: Recording['attrs']): boolean {
  return (attrs?.['dimRoundingMode'] ?? 'floor') === 'floor';
}
