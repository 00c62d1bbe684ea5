import * as tf from '@tensorflow/tfjs-core';
import type { TfjsBackend } from '../backend/backend-contract.ts';
import { type GraphNode, operationOf, typeAttribute } from '../compile/graph.ts';
import { gpusOf, type Runtime } from '../runtime.ts';
import { kernelFunction, overrideKernel } from './kernel.ts';

// Shapes: B = images, H × W = feature map, I and O = input and output channels, N = output pixels of all images,
// P = values under the filter.

type Convolution = tf.backend_util.Conv2DInfo;

/** From this I · O · stride², the product is faster than oneDNN's kernel: three times as fast for 3 × 3 × 512 × 512. */
const MIN_CHANNEL_PAIRS = 2 ** 18;
/** From this side, as in a ViT's patch embedding, oneDNN may fall back to plain loops with AVX2, which are 40 times as slow. */
const MIN_LARGE_SIDE = 14;
/** The patches repeat the input, nine times for a 3 × 3 filter, so this limits the memory that they take. */
const MAX_PATCH_VALUES = 2 ** 28;

/** oneDNN processes this many channels at once with AVX-512. */
const CHANNEL_BLOCK = 16;

/**
 * Makes a CPU compute the gradient of a wide or large filter as one matrix product, of the input's patches (im2col) with the
 * output's gradient. The product also replaces a faulty kernel of oneDNN. It does so on every device, because
 * the tests compute a GPU's graphs on a CPU. XLA has its own kernels.
 */
export function filterGradientKernel(runtime: Runtime, tfjs: TfjsBackend): void {
  overrideKernel(tf.Conv2DBackpropFilter, (direct) => (call) => {
    const { filterShape, strides, pad, dataFormat = 'NHWC' } = call.attrs as unknown as tf.Conv2DBackpropFilterAttrs;
    if (dataFormat !== 'NHWC' || tfjs.activeProgram()?.trace.xla === true) return direct(call);
    const { shape } = call.inputs['x'] as tf.Tensor4D;
    const convolution = tf.backend_util.computeConv2DInfo(shape, filterShape, strides, 1, pad);
    const { inChannels, outChannels, strideHeight, strideWidth, filterWidth } = convolution;
    const isWide = inChannels * outChannels * strideHeight * strideWidth >= MIN_CHANNEL_PAIRS;
    const isLarge = filterWidth >= MIN_LARGE_SIDE;
    const numPatchValues = tf.util.sizeFromShape([...convolution.outShape.slice(0, 3), ...filterShape.slice(0, 3)]);
    const isFaster = gpusOf(runtime).length === 0 && (isWide || isLarge) && numPatchValues <= MAX_PATCH_VALUES;
    if (!isFaster && !breaksOneDnn(convolution)) return direct(call);
    return kernelFunction(({ x, dy }) => {
      const dy_NO = tf.reshape(dy as tf.Tensor, [-1, outChannels]);
      const patches_NP = patches(after(tfjs, x as tf.Tensor4D, dy_NO), convolution);
      return tf.reshape(tf.matMul(patches_NP, dy_NO, /* transposeA */ true), filterShape);
    })(call);
  });
}

/** Delays x until `awaited` exists. TensorFlow would otherwise gather all layers' patches in the forward pass, and keep them. */
function after({ backend, activeProgram }: TfjsBackend, x: tf.Tensor4D, awaited: tf.Tensor): tf.Tensor4D {
  const trace = activeProgram()?.trace;
  if (trace === undefined) return x;
  const [node, first] = backend.getInputTensorIds([x, awaited]).map((id) => trace.node(id)) as [GraphNode, GraphNode];
  const [due] = trace.runUncast('Identity', [typeAttribute('T', node.dtype)], [node], 1, [operationOf(first)]);
  return backend.createOutputTensor(trace.register(due as GraphNode)) as tf.Tensor4D;
}

/** For a strided 1 × 1 filter whose channels do not fill their blocks, oneDNN gives wrong values, and writes past the end of a buffer. */
function breaksOneDnn({ filterHeight, filterWidth, inChannels, strideHeight, strideWidth }: Convolution): boolean {
  return filterHeight * filterWidth === 1 && strideHeight * strideWidth > 1 && inChannels % CHANNEL_BLOCK !== 0;
}

/** Returns the values under the filter at each output pixel, [N, P]. A gather of pixels is faster than ExtractImagePatches. */
function patches(x_BHWI: tf.Tensor4D, convolution: Convolution): tf.Tensor {
  const { filterHeight, filterWidth, strideHeight, strideWidth, outHeight, outWidth, inChannels } = convolution;
  if (filterHeight * filterWidth * strideHeight * strideWidth === 1) return tf.reshape(x_BHWI, [-1, inChannels]);
  const { top, bottom, left, right } = convolution.padInfo;
  const isPadded = top + bottom + left + right > 0;
  const padded = isPadded ? tf.pad(x_BHWI, [[0, 0], [top, bottom], [left, right], [0, 0]]) : x_BHWI; // prettier-ignore
  const [images, height, width] = padded.shape;
  // A pixel's index is a sum with one term for each of these axes, which are given as [length, step].
  const axes: [number, number][] = [
    [images, height * width],
    [outHeight, strideHeight * width],
    [outWidth, strideWidth],
    [filterHeight, width],
    [filterWidth, 1],
  ];
  const indices = axes
    .map(([length, step]): tf.Tensor => tf.range(0, length * step, step, 'int32'))
    .reduce((sums, terms) => tf.reshape(tf.add(tf.expandDims(sums, 1), terms), [-1]));
  const pixels = tf.gather(tf.reshape(padded, [-1, inChannels]), indices);
  return tf.reshape(pixels, [-1, filterHeight * filterWidth * inChannels]);
}
